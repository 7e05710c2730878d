# SPDX-License-Identifier: Apache-2.0
"""The store's half of the delivery contract: one pure function per script.

Each function is one row of the table in docs/internals/delivery.md: it takes the store
as it is and gives back the store as it becomes, and the answer. Nothing here
knows workers, brokers or time; that is actors.py. What a real store has and
the contract does not lean on (results, progress, pull) is left out. Groups are
in groups.py, bundles in bundles.py.

RULES names what the contract rests on. Every function is given the set of
rules in force, so that a test can take one out and see what breaks.
"""

from typing import NamedTuple, Optional

RULES = {
    # the store
    'accept_never_creates': 'accept of a record that is missing answers gone, it does not make one',
    'unconfirmed_not_counted': 'a record counts only from accept, outbox or claim on',
    'claim_counts_unconfirmed': 'the claim of an unconfirmed record counts it and takes its TTL away',
    'idempotency_waits': 'a repeated key is told 202 only when the first job is accepted',
    'fence_own_field': 'the fence is a field of its own, not the attempt number',
    'fence_from_time': 'a new fence is above the server time, not just above the old fence',
    'epoch_from_time': 'a new epoch is above the server time, not just above the old epoch',
    'older_epoch_recreates': 'a claim makes a missing record anew when the message is of an older epoch',
    'same_epoch_is_gone': 'a claim that misses a record of its own epoch answers gone',
    'removed_stays_gone': 'so does every script of another epoch, if the job has ended and its record was removed',
    'removal_outlives_messages': 'the store remembers that until no message of the job is left',
    'only_ended_are_removed': 'an unconfirmed record that expires is not remembered',
    'later_not_run': 'a claim of a retrying job that is not due answers later',
    'claim_knows_itself': 'a claim repeated by the same owner with the same copy answers mine',
    'ask_twice': 'the same copy in other hands is asked a second time before the job is taken over',
    'terminal_stays': 'a settle never moves a record that is terminal',
    'settle_checks_fence': 'a settle with another fence is refused',
    'hold_recreates': 'renew, settle and drain of an older epoch make a missing record anew',
    'settle_accepts_rollback': 'they are accepted, too, by a live record with a lower fence',
    'replayed_finish_wins': 'a replayed finish is accepted by any live record, and by an older failure',
    'drain_keeps_fence': 'drain leaves the fence in the record',
    'cancel_leaves_tombstone': 'a replayed cancel of a missing record makes it, cancelled',
    'outbox_done_by_entry': 'the relay forgets the entry it published, not a newer one of the same job',
    # the clients
    'ack_after_settle': 'a delivery is acked after the job is settled, not when it is claimed',
    'successor_before_ack': 'a successor copy is confirmed before the delivery is acked',
    'stored_before_ack': 'if the broker is blocked, the delivery is kept until the outbox has its successor',
    'successor_in_ring': 'a successor in the outbox is replayed, since its delivery is acked',
    'successor_renews_entry': 'a successor that finds an outbox entry of its job makes it a new one for the relay',
    'transition_before_publish': 'a retry is written to the store before its copy is published',
    'defer_duplicates': 'a delivery of a job that others hold is deferred, not dropped',
    'stale_claims_again': 'a worker that is told stale claims again, it does not ack',
    'copy_new_per_publish': 'each publish carries a new copy id',
    'detach': 'an owner that lost its delivery says so',
    'detach_retold': 'it says so again on a new epoch',
    'accept_after_confirm': 'the gateway accepts, and tells 202, after the confirm',
    'accept_before_told': 'the gateway tells 202 after accept said yes, not after the confirm alone',
    'retry_outbox_atomic': 'retry by a person writes the record and the outbox entry in one script',
    'relay_forgets_last': 'the relay forgets an entry after its copy is confirmed',
    'redo_ring': 'each client replays its last transitions on a new epoch',
    'replay_renews_ring': 'an entry stays in the ring for the whole window after its last replay',
    'replay_is_repeated': 'a replay that is interrupted starts over, although the epoch is the same',
    'only_writes_trim_ring': 'a ring forgets nothing while the server refuses writes',
    'claimed_end_in_ring': 'the end that a claim gave a job (lost too often, too late) is in the ring, too',
    'ring_keeps_answer': 'a fail that was the last is replayed as the last, whatever the counters say now',
    # replicas (replicas.py)
    'replica_before_answer': 'a submit, cancel or retry is answered when a replica has it',
    'replica_before_ack': 'a delivery is acked when a replica has the end of its job or attempt',
    'write_before_wait': 'a call that wrote nothing writes before its WAIT, which would otherwise succeed at once',
    # groups (groups.py)
    'member_counts_once': 'a member counts in its parent only when it had no result yet',
    'parent_ends_by_state': 'the last member completes its parent only while that is in progress',
    'lost_members_made_again': 'a visit to a parent that was lost makes its members again',
    'cancelled_begins_anew': 'a visit makes a cancelled member of a live parent again',
    'visits_see_ended': 'a visit counts what members did before their lost parent was back',
    'members_count_early': 'a member that completes before its lost parent is back counts, too',
    'member_restores_parent': 'a member made from its message makes its missing parent, but for a replayed finish',
    'visit_is_no_loss': 'a claim of a parent between two visits counts no loss',
    'split_in_ring': 'a split is in the ring',
    'member_cancel_in_ring': 'so is the cancel of a member whose parent has ended',
    # bundles (bundles.py)
    'finish_makes_new': 'a finish may come before the accept: it makes the record of a job that has none',
    'old_bundle_is_gone': 'but not when the bundle is old: then the record has expired',
    'records_outlive_youth': 'no ended record expires while a bundle with its job is young',
    'first_record_is_gone': 'nor when the record came before the message, for a key or a group',
    'older_bundle_recreates': 'accept and finish make a missing record anew when the bundle is of an older epoch',
    'finish_spares_ended': 'the result of a job that has ended is refused, those beside it count',
    'finish_in_ring': 'the finish of a bundle is in the ring',
    'refused_not_in_ring': 'but for the jobs that the store refused; the same holds for its accept',
    'replay_keeps_fence': 'a finish is replayed with its first fence, so that a later failure stays',
    'results_before_ack': 'a bundle is acked after its results are stored, not when it is taken',
    'alone_accepted': 'a job that goes on alone is accepted before its message is published',
    'alone_before_ack': 'the messages of those that go on alone are confirmed before the bundle is acked',
    'begun_once': 'a bundle that came again is begun once; when it comes once more, its jobs go on alone',
    # the waiting room (delay_queues.py)
    'room_sends_before_ack': 'a message leaves the waiting room when the one to the workers is confirmed',
    'room_keeps_lost': 'one of an older epoch is sent on though its record is missing',
    # the reconciler
    'overdue_republished': 'a retrying job whose copy the ladder lost is put into the outbox again',
    'suspects_republished': 'a live job that seems to have no message is published again from its copy',
    # suspects.py
    'copy_before_told': 'the gateway tells 202 after the spare copy is stored',
    'repeat_saves_copy': 'a repeated request stores the copy too',
    'overtaken_are_suspects': 'the messages of a queue do not count for jobs older than one that has come through it',
    'bundle_counts_full': 'otherwise a ready bundle counts for as many jobs as one can hold',
    'held_are_counted': 'a message that a worker holds without a claim counts too',
    'passed_is_newest': 'a job that is passed on counts as enqueued when its message returns',
    'resent_is_newest': 'so does one that was published again',
    'suspected_twice': 'a job is published again when two looks have suspected it',
    # prefetch.py
    'held_has_no_claim': 'a job is claimed when a slot takes its message, not when the message arrives',
    'held_is_requeued': 'a held message that no slot takes soon is requeued',
    'cancel_before_requeue': 'a consumer is cancelled before its message is requeued',
    'prefetch_stays_suspended': 'after a requeue no prefetch channel consumes until the slot is free',
    'free_slot_resumes_prefetch': 'a free slot resumes the prefetch of bundles',
    'suspend_disables_singles': 'single jobs are prefetched again only after new short jobs',
    'requeued_goes_first': 'after a requeue the slot restarts its consumer, so a bundle precedes the next long job',
    'short_enables_one_channel': 'a short job enables one prefetch channel, not all',
    'long_enables_no_channel': 'a long job enables no prefetch channel',
    # those who count messages (counts.py)
    'audit_counts_bundled_jobs': 'a ready bundle may be the message of as many jobs as one can hold',
    'audit_counts_held': 'the audit counts the jobs that a worker says it holds without a claim',
    'audit_counts_again': 'messages are missing only if they are at each count',
    'audit_drops_moved': 'a job that has moved between the counts is not suspected',
    'look_asks_both_queues': 'a job without a copy fails only if the queue of bundles is empty, too',
    'beat_reports_held': 'and no worker says that it holds a message',
    'look_is_repeated': 'and all looks of ten minutes have found that',
    'bundles_have_own_queue': 'bundles are in a queue of their own, so that a count tells them from single jobs',
    'scaler_counts_bundles': 'a ScaledObject counts that queue, too',
    # pools.py
    'growth_is_no_attempt': 'a job that grows is handed back',
    'grown_before_ack': 'the successor with the new size is confirmed before the ack',
    'claim_checks_pool': 'a worker sends the job of another pool to that pool',
    'claim_checks_options': 'a worker republishes a message whose sizes differ from those of the record',
    'too_large_is_placed_again': 'a job that is too large for the worker returns to a gateway',
    'place_checks_options': 'the choice of a pool counts only if it was made for the options of the record',
    'abandoned_job_moves': 'a job in progress may change its pool once its lease has ended',
    'place_in_ring': 'a gateway replays its placements',
    'key_limits_growth': 'the pools of the key also count when a job is placed again',
    'no_pool_no_move': 'a job that fits no declared pool stays where it is',
    'born_has_pool': 'a lost record is recreated in the pool of its message',
    'larger_size_wins': 'a message with more memory than its record restores a lost growth',
    'record_regains_options': 'a record that was stored without pool and memory_max takes them from a message',
    'key_stops_default_worker': 'a worker of the default pool returns a message with excludes_default to a gateway',
    'pool_has_own_index': 'a job is in the index of its pool, from which the demand for its workers is counted',
    'strays_are_placed': 'a gateway places the messages of a default pool that has neither workers nor jobs',
    'search_asks_all_pools': 'a job is given up only if the queues of all pools are empty',
}

ATTEMPTS_MAX = 2   # transient errors: the second one fails the job
LOSSES_MAX = 1     # lost owners: the second one fails the job

COLUMNS = ('accepted', 'pending', 'in-progress', 'retrying', 'completed', 'failed', 'cancelled')
TERMINAL = ('completed', 'failed', 'cancelled')
LIVE = ('pending', 'in-progress', 'retrying')


class Record(NamedTuple):
    state: str = 'unconfirmed'
    counted: bool = False
    fence: int = 0
    copy: int = 0
    owner: int = 0
    lease: bool = False      # not over
    detached: bool = False
    errors: int = 0
    losses: int = 0
    due: bool = True         # next_attempt_at has come
    kept: bool = False       # in:ID holds the input
    remade: bool = False     # was lost, and made again by what a client knew
    split: bool = False      # a parent that has members


class Group(NamedTuple):
    """A parent's members, by number; groups.py."""
    window: int              # how many may be open
    sealed: tuple[int, ...]  # fence of the result that counts, 0 for none
    known: bool = False      # split has run
    round: int = 0           # how often a person has retried it
    next: int = 0            # all below were let go in this round
    open: frozenset = frozenset()
    done: int = 0            # how many have counted


class Redis(NamedTuple):
    """Everything that one Redis loses together; time and epoch go only up."""
    epoch: int
    clock: int
    records: tuple[Optional[Record], ...]
    outbox: tuple[int, ...]  # per job: the number of its entry, 0 for none
    counts: tuple[int, ...]  # COLUMNS
    group: Optional[Group] = None
    late: frozenset = frozenset()    # jobs whose deadline has passed: no loss turns time back
    begun: bool = False              # the bundle came again, and somebody began it; bundles.py
    removed: frozenset = frozenset()     # jobs that had ended when their records went, as far as the store remembers
    marked: frozenset = frozenset()      # jobs that a client has deleted while their bundle was young
    gone: frozenset = frozenset()        # for the witness: all removals that Redis has not lost


def empty(jobs: int, epoch: int = 1, clock: int = 0) -> Redis:
    return Redis(epoch, clock, (None,) * jobs, (0,) * jobs, (0,) * len(COLUMNS))


def put(items: tuple, at: int, value) -> tuple:
    return items[:at] + (value,) + items[at + 1:]


def column(record: Optional[Record]) -> Optional[str]:
    """Where the record is counted; None while it is not."""
    if record is None or not record.counted:
        return None
    return 'pending' if record.state == 'unconfirmed' else record.state


def move(redis: Redis, job: int, after: Record) -> Redis:
    """The one way a record changes: its counters move with it, and only what is in progress has an owner."""
    if after.state != 'in-progress':
        after = after._replace(owner=0, copy=0, lease=False, detached=False)
    counts = list(redis.counts)
    old, new = column(redis.records[job]), column(after)
    if old:
        counts[COLUMNS.index(old)] -= 1
    elif new:
        counts[0] += 1
    if new:
        counts[COLUMNS.index(new)] += 1
    return redis._replace(records=put(redis.records, job, after), counts=tuple(counts))


def is_removed(redis, rules, job):
    return job in redis.removed and 'removed_stays_gone' in rules


# ---- gateway ---------------------------------------------------------------

def create(redis, rules, job):
    record = redis.records[job]
    if record is None:
        return move(redis, job, Record(counted='unconfirmed_not_counted' not in rules)), 'ok'
    if record.state != 'unconfirmed' or 'idempotency_waits' not in rules:
        return redis, 'accepted'        # the key's job: 202 at once
    return redis, 'ok'                  # publish the same id, wait for an own confirm


def accept(redis, rules, job, epoch):
    record = redis.records[job]
    if record is None:
        if 'accept_never_creates' not in rules:
            return move(redis, job, Record('pending', True)), 'ok'
        if epoch == redis.epoch:
            return redis, 'gone'
        if is_removed(redis, rules, job):
            return redis, 'ok'
        return move(redis, job, Record('pending', True)), 'ok'     # lost, perhaps with the worker that has run it
    if record.state == 'unconfirmed':
        redis = move(redis, job, record._replace(state='pending', counted=True))
    return redis, 'ok'


def enter(redis, job):
    """A new outbox entry; its number tells it from an older one of the job."""
    return redis._replace(clock=redis.clock + 1, outbox=put(redis.outbox, job, redis.clock + 1))


def outbox(redis, rules, job, epoch):
    record = redis.records[job]
    if record is None and epoch == redis.epoch:
        return redis, 'gone'
    if record is None and is_removed(redis, rules, job):
        return redis, 'ok'
    if record is None or record.state == 'unconfirmed':
        redis = enter(move(redis, job, (record or Record())._replace(state='pending', counted=True)), job)
    return redis, 'ok'                  # counted already: it has a message


def successor(redis, rules, job, epoch):
    """A worker's copy of a message, which a blocked broker does not take."""
    record = redis.records[job]
    if record is None and (epoch == redis.epoch or is_removed(redis, rules, job)):
        return redis, 'gone'
    if record and record.state in TERMINAL:
        return redis, 'terminal'
    if record is None or record.state == 'unconfirmed':
        redis = move(redis, job, (record or Record())._replace(state='pending', counted=True))
    return (redis if redis.outbox[job] and 'successor_renews_entry' not in rules else enter(redis, job)), 'ok'


def outbox_done(redis, rules, job, entry):
    if redis.outbox[job] == entry or 'outbox_done_by_entry' not in rules:
        redis = redis._replace(outbox=put(redis.outbox, job, 0))
    return redis


def cancel(redis, rules, job, replayed=False):
    record = redis.records[job]
    if record is None:
        if replayed and 'cancel_leaves_tombstone' in rules and not is_removed(redis, rules, job):
            return move(redis, job, Record('cancelled', True)), 'ok'
        return redis, 'gone'
    if record.state in TERMINAL:
        return redis, 'refused'
    return move(redis, job, record._replace(state='cancelled', counted=True)), 'ok'


def retry(redis, rules, job):
    record = redis.records[job]
    if record is None or record.state != 'failed' or not record.kept:
        return redis, 'refused'
    redis = move(redis, job, record._replace(state='pending', errors=0, losses=0, due=True))
    redis = redis._replace(late=redis.late - {job})
    return (enter(redis, job) if 'retry_outbox_atomic' in rules else redis), 'ok'


# ---- worker ----------------------------------------------------------------

def claim(redis, rules, message, owner, second):
    """Answers run, mine (with the fence), terminal (with the fence of a job that this claim ended), gone,
    later, held or ask."""
    job, record = message.job, redis.records[message.job]
    if record is None:
        same = message.epoch == redis.epoch and 'same_epoch_is_gone' in rules
        has_ended = message.epoch != redis.epoch and is_removed(redis, rules, job)
        if same or has_ended or 'older_epoch_recreates' not in rules:
            return redis, 'gone', 0
        record = Record('pending', True)
    if record.state in TERMINAL:
        return redis, 'terminal', 0
    if record.state == 'retrying' and not record.due and 'later_not_run' in rules:
        return redis, 'later', 0
    if record.state == 'in-progress':
        same = message.copy == record.copy
        if same and owner == record.owner and 'claim_knows_itself' in rules:
            return redis, 'mine', record.fence
        if record.lease and (not same or record.detached):
            return redis, 'held', 0
        if record.lease and 'ask_twice' in rules and not second:
            return redis, 'ask', 0
        record = record._replace(losses=record.losses + 1)
    fence = redis.clock + 1
    if not {'fence_from_time', 'fence_own_field'} <= rules:
        fence = record.fence + 1
    if record.losses > LOSSES_MAX or job in redis.late and record.state != 'in-progress':
        record = record._replace(state='failed', counted=True, fence=fence, kept=True)
        return move(redis._replace(clock=redis.clock + 1), job, record), 'terminal', fence
    counted = record.counted or 'claim_counts_unconfirmed' in rules
    record = record._replace(state='in-progress', counted=counted, fence=fence, copy=message.copy, owner=owner,
                             lease=True, detached=False, due=True)
    return move(redis._replace(clock=redis.clock + 1), job, record), 'run', fence


def hold(redis, rules, job, fence, claimed, owner, copy):
    """The record as this claim left it, or None and the answer: whose is the job?

    After a Redis loss the claim itself may be what was lost. Then the record is
    missing, or older than the claim (its fence is lower), and is taken as ours.
    """
    record, older = redis.records[job], claimed < redis.epoch
    ours = Record('in-progress', True, fence, copy, owner, remade=redis.group is not None)
    if record is None:
        may_be_lost = older and not is_removed(redis, rules, job)
        return (ours, '') if may_be_lost and 'hold_recreates' in rules else (None, 'gone')
    if record.state == 'cancelled' and 'terminal_stays' in rules:
        return None, 'cancelled'
    if record.fence == fence or 'settle_checks_fence' not in rules and record.state == 'in-progress':
        return record, ''
    if older and record.state not in TERMINAL and record.fence < fence and 'settle_accepts_rollback' in rules:
        return ours._replace(errors=record.errors, losses=record.losses, remade=record.remade, split=record.split), ''
    return None, 'stale'


def renew(redis, rules, job, fence, claimed, owner, copy, detached):
    record, answer = hold(redis, rules, job, fence, claimed, owner, copy)
    if record is None or record.state != 'in-progress':
        return redis, answer or 'stale'
    return move(redis, job, record._replace(lease=True, detached=detached)), 'ok'


def settle(redis, rules, job, fence, claimed, outcome, replayed=False):
    """finish and fail. outcome: completed, permanent, error (transient) or loss (of the executor)."""
    record, answer = hold(redis, rules, job, fence, claimed, 0, 0)
    before = redis.records[job]
    if answer == 'stale' and replayed and outcome == 'completed' and 'replayed_finish_wins' in rules:
        if before.state not in TERMINAL or before.state == 'failed' and before.fence < fence:
            record = before._replace(state='in-progress', fence=fence)
    if record is None:
        return redis, answer
    if record.state in ('completed', 'failed', 'retrying'):
        return redis, {'completed': 'ok'}.get(record.state, record.state)     # the first answer again
    if record.state == 'pending':
        return redis, 'stale'           # drained, or retried by a person
    if outcome == 'completed':
        return move(redis, job, record._replace(state='completed', counted=True)), 'ok'
    record = record._replace(errors=record.errors + (outcome == 'error'), losses=record.losses + (outcome == 'loss'),
                             counted=True, kept=True)
    if outcome == 'permanent' or record.errors >= ATTEMPTS_MAX or record.losses > LOSSES_MAX:
        return move(redis, job, record._replace(state='failed')), 'failed'
    return move(redis, job, record._replace(state='retrying', due=False)), 'retrying'


def drain(redis, rules, job, fence, claimed):
    record, answer = hold(redis, rules, job, fence, claimed, 0, 0)
    if record is None or record.state != 'in-progress':
        return redis, answer or 'stale'
    if 'fence_own_field' not in rules:
        fence -= 1                      # the attempt number, which drain does not spend
    if 'drain_keeps_fence' not in rules:
        fence = 0
    return move(redis, job, record._replace(state='pending', fence=fence)), 'ok'


# ---- reconciler, time and bad days -----------------------------------------

def expire(redis, job):
    """Its deadline has passed, and no worker has met it yet."""
    return move(redis, job, redis.records[job]._replace(state='failed', kept=False))


def vanish(redis, rules, job):
    """A TTL ran out, or a client deleted the record: no counter moves."""
    has_ended = redis.records[job].state in TERMINAL
    if has_ended or 'only_ended_are_removed' not in rules:
        redis = redis._replace(removed=redis.removed | {job})
    return redis._replace(records=put(redis.records, job, None), gone=redis.gone | {job} if has_ended else redis.gone)


def lose(redis, rules, snapshot):
    """Redis comes back as the snapshot, or empty, and the first client boots it into a new epoch."""
    base = snapshot or empty(len(redis.records), 0)
    epoch = redis.epoch + 1 if 'epoch_from_time' in rules else base.epoch + 1
    return base._replace(epoch=epoch, clock=redis.clock, late=redis.late)


def replay(redis, rules, entry):
    """One entry of a redo ring: a transition of its client that an older epoch had confirmed."""
    script, job, *rest = entry
    if script == 'settle':
        return settle(redis, rules, job, *rest, replayed=True)[0]
    if script == 'cancel':
        return cancel(redis, rules, job, replayed=True)[0]
    if script == 'retry':
        return retry(redis, rules, job)[0]
    return {'accept': accept, 'outbox': outbox, 'successor': successor}[script](redis, rules, job, 0)[0]

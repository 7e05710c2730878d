# SPDX-License-Identifier: Apache-2.0
"""The fleets that are explored: what holds, what each rule is for, and what is known not to hold.

STANDARD  small fleets on bad days; no rule of explore.judge is ever broken
NEEDED    for each rule of the contract the smallest bad day that breaks
          without it, and the first letter of what breaks
TOGETHER  rules of which the model needs one of two: it breaks without both
LARGE     as STANDARD, minutes each: by explore.py --large
LIMITS    bad days that break the contract as it stands; README.md says why
          they are accepted

Not shown by this model, and so not claimed by it:
- `relay skips what has ended`: a copy too many is harmless, its claim says terminal.
- `a settle knows its own fence` when its reply was lost: the repeat is told stale, claims again and
  is told terminal or later. (What the rule saves is the executor's output, which is not modelled.)
- `each publish carries the newest epoch`: it only saves the lookup of a removed job.
- `accept makes a record again that an older epoch lost`: it saves no job, but one that was lost with its worker is known,
  and ends.
- clients' groups: their scripts take no part in who may claim, settle or ack, but that a cancelled group cancels its
  members at their claim, as a product that has ended does its tiles, which is modelled. Their books move in the script
  that moves the member, under its guards, so that a history that counts twice would end a job twice. What they are
  after losses and replays is in tests/behave/store/test_store_sets.py, where the books are audited behind each test.
- `the result of a bundle counts also where a claim holds the job`: it saves that run. Without the rule whoever has the
  claim ends the job.
- `a bundle is of the epoch of its oldest record`: else a client whose job lost its record is told to submit it again.
- Redis full, byte bounds, pull, dead queue, delivery limits, x-death: not in the model.
"""

from counts import Counts
from pools import Pools
from prefetch import Prefetch
from replicas import Replicated
from suspects import Suspects
from world import Bundle, Scenario

ROLLBACK = {'roll back redis': 1}
HOST = {**ROLLBACK, 'crash gateway': 1, 'crash worker': 1}
RESTART = {'restart redis': 1}
REMOVAL = {**RESTART, 'forget': 1, 'expire record': 1, 'cancel': 1}
ALARM = {'block publish': 1, 'transient error': 1}
FLUSH = {'flush redis': 1}
LOSS = {'lose message': 1}
BUNDLE = Bundle()
KEYED = Bundle(keyed=True)
DEADLY = Bundle(deadly=True)
SINGLES = ((0,), (1,))
TWO_IN_ONE = ((0, 1),)
MIXED = ((0,), (1, 2), (3,))
RETRY = {'permanent error': 1, 'retry': 1}
STRAY = Pools({}, only_large='option', is_foreign=True)

STANDARD = {
    'nothing goes wrong': Scenario({}, 0, requests=(0, 1)),
    'two jobs, a worker is lost': Scenario({'crash worker': 1, 'lose channel': 1}, 1, requests=(0, 1)),
    'workers crash': Scenario({'crash worker': 2, 'lose channel': 1}, 2),
    'submit': Scenario({'crash gateway': 1, 'refuse publish': 1, 'lose confirm': 1, 'lose reply': 1,
                        'expire unconfirmed': 1}, 2),
    'one key, two requests': Scenario({'crash gateway': 1, 'refuse publish': 1, 'lose confirm': 1}, 1, requests=(0, 0)),
    'broker': Scenario({'crash broker': 1, 'lose channel': 1, 'lose confirm': 1, 'run lease over': 1}, 2),
    'client': Scenario({'cancel': 1, 'retry': 1, 'permanent error': 1, 'expire record': 1, 'lose confirm': 1,
                        'pass deadline': 1}, 3),
    'errors': Scenario({'transient error': 2, 'lose executor': 1, 'lose reply': 1, 'crash worker': 1}, 2),
    'an alarm': Scenario({**ALARM, 'crash worker': 1}, 3),
    'an alarm, a lost channel': Scenario({**ALARM, 'lose channel': 1}, 3, workers=1),
    'an alarm, rollback': Scenario({**ALARM, **ROLLBACK}, 3, workers=1),
    'an alarm, Redis is emptied': Scenario({**ALARM, **FLUSH}, 3, workers=1),
    'drain': Scenario({'drain': 2, 'run lease over': 1, 'lose confirm': 1}, 3),
    'ladder of classic queues': Scenario({'transient error': 2, 'lose ladder copy': 1, 'crash worker': 1}, 3),
    'a message is lost': Scenario({'lose message': 1, 'crash worker': 1, 'lose channel': 1, 'lose confirm': 1}, 2),
    'a job is suspected wrongly': Scenario({**LOSS, 'suspect wrongly': 1, 'crash worker': 1, 'cancel': 1}, 2),
    'suspects in a busy queue': Suspects({'lose message': 2, 'crash gateway': 1, 'hold': 1, 'pass on': 2}, 6, True),
    'suspects in an idle queue': Suspects({'lose message': 2, 'hold': 1, 'pass on': 2}, 5, is_busy=False),
    'two messages are lost': Scenario({'lose message': 2, 'transient error': 1}, 2, requests=(0, 1), workers=1),
    'group, messages are lost': Scenario({'lose message': 2, 'crash worker': 1}, 2, members=2, workers=1),
    'rollback, workers': Scenario({**ROLLBACK, 'crash worker': 1, 'lose channel': 1}, 2),
    'rollback, gateway': Scenario({**ROLLBACK, 'refuse publish': 1, 'cancel': 1, 'crash gateway': 1}, 2),
    'rollback, failure and retry': Scenario({**ROLLBACK, 'permanent error': 1, 'retry': 1}, 3),
    'rollback, backoff': Scenario({**ROLLBACK, 'transient error': 1}, 2),
    'rollback, drain': Scenario({**ROLLBACK, 'drain': 1, 'lose channel': 1}, 3),
    'rollback, deadline': Scenario({**ROLLBACK, 'pass deadline': 1}, 2),
    'removed, restart': Scenario({**REMOVAL, 'lose confirm': 1, 'pass deadline': 1, 'lose channel': 1}, 4, workers=1),
    'removed, restart, delayed': Scenario(REMOVAL, 3, workers=1, waits=True),
    'removed, restart, bundle': Scenario({**REMOVAL, 'age bundle': 1, 'lose channel': 1, 'lose executor': 1}, 4,
                                         workers=1, bundle=BUNDLE),
    'removed, rollback': Scenario({**ROLLBACK, 'expire record': 1, 'cancel': 1, 'lose confirm': 1}, 3, workers=1),
    'removed, rollback, bundle': Scenario({**ROLLBACK, 'expire record': 1, 'age bundle': 1, 'lose channel': 1}, 4,
                                          workers=1, bundle=BUNDLE),
    'host dies': Replicated({**HOST, 'lose reply': 1, 'cancel': 1, 'refuse publish': 1}, 4, workers=1),
    'host dies, bundle': Replicated({**HOST, 'cancel': 1}, 4, workers=1, bundle=BUNDLE),
    'total loss, workers': Scenario({**FLUSH, 'crash worker': 1, 'lose channel': 1}, 2),
    'total loss, gateway': Scenario({**FLUSH, 'cancel': 1, 'refuse publish': 1, 'lose confirm': 1}, 2),
    'total loss, drain and retry': Scenario({**FLUSH, 'drain': 1, 'permanent error': 1, 'retry': 1}, 3),
    'a replay is interrupted': Scenario({**FLUSH, 'cut replay': 1, 'cancel': 1, 'transient error': 1}, 3, workers=1),
    'Redis is lost twice': Scenario({'roll back redis': 2, 'flush redis': 1}, 2),
    'group': Scenario({'crash worker': 1, 'lose channel': 1}, 1, members=2),
    'group, one at a time': Scenario({'crash worker': 1, 'lose channel': 1}, 2, members=3, window=1, workers=1),
    'group, cancel': Scenario({'cancel': 1, 'lose channel': 1}, 2, members=2, workers=1),
    'group, drain': Scenario({'drain': 2, 'lose reply': 1}, 2, members=2, workers=1),
    'group, members fail': Scenario({'transient error': 2, 'lose executor': 2}, 2, members=2, workers=1),
    'group, total loss': Scenario({**FLUSH, 'permanent error': 1}, 2, members=2, workers=1),
    'group, total loss, cancel': Scenario({**FLUSH, 'cancel': 1}, 2, members=1, workers=1),
    'group, total loss, a worker, too': Scenario({**FLUSH, 'crash worker': 1}, 2, members=1, workers=1),
    'group, rollback': Scenario(ROLLBACK, 1, members=2, workers=1),
    'group, rollback, failure': Scenario({**ROLLBACK, 'permanent error': 1}, 2, members=1, workers=1),
    'group, rollback, a worker, too': Scenario({**ROLLBACK, 'crash worker': 1}, 2, members=1, workers=1),
    'group, Redis is lost twice': Scenario({'roll back redis': 1, 'flush redis': 1}, 2, members=1, workers=1),
    'waiting room': Scenario({'crash gateway': 1, 'lose confirm': 1, 'cancel': 1, 'crash worker': 1}, 2, waits=True),
    'waiting room, rollback': Scenario({**ROLLBACK, 'crash gateway': 1, 'cancel': 1}, 2, waits=True),
    'waiting room, total loss': Scenario({**FLUSH, 'crash gateway': 1}, 2, waits=True),
    'bundle': Scenario({'crash worker': 1, 'lose channel': 1, 'transient error': 1}, 2, requests=(0, 1),
                       bundle=BUNDLE),
    'bundle, submit': Scenario({'crash gateway': 1, 'refuse publish': 1, 'lose confirm': 1, 'lose reply': 1}, 2,
                               bundle=BUNDLE),
    'bundle, records first': Scenario({'crash gateway': 1, 'lose confirm': 1, 'expire unconfirmed': 1, 'age bundle': 1},
                                      2, bundle=KEYED),
    'bundle, one key, two requests': Scenario({'crash gateway': 1, 'lose confirm': 1}, 1, requests=(0, 0),
                                              bundle=KEYED),
    'bundle, client': Scenario({'cancel': 1, 'expire record': 1, 'age bundle': 1, 'lose channel': 1, 'lose confirm': 1},
                               3, bundle=BUNDLE),
    'bundle, jobs go on alone': Scenario({'lose executor': 1, 'transient error': 1, 'crash worker': 1,
                                          'lose confirm': 1}, 2, bundle=BUNDLE),
    'bundle, one job ends its workers': Scenario({}, 0, requests=(0, 1), bundle=DEADLY),
    'bundle, its message is lost': Scenario({'lose message': 1, 'crash worker': 1, 'lose executor': 1}, 2,
                                            bundle=BUNDLE),
    'bundle, rollback': Scenario({**ROLLBACK, 'cancel': 1, 'crash worker': 1, 'lose channel': 1}, 2, bundle=BUNDLE),
    'bundle, rollback, alone': Scenario({**ROLLBACK, 'lose executor': 1, 'crash worker': 1}, 2, bundle=BUNDLE),
    'bundle, rollback, never accepted': Scenario({**ROLLBACK, 'crash gateway': 1, 'age bundle': 1, 'lose executor': 1},
                                                 4, bundle=BUNDLE),
    'bundle, rollback, records first': Scenario({**ROLLBACK, 'crash gateway': 1, 'lose confirm': 1}, 2, workers=1,
                                                bundle=KEYED),
    'bundle, rollback, one job ends its workers': Scenario(ROLLBACK, 1, workers=1, bundle=DEADLY),
    'bundle, total loss': Scenario({**FLUSH, 'cancel': 1, 'lose channel': 1, 'lose executor': 1}, 2, bundle=BUNDLE),
    'bundle, total loss, records first': Scenario({**FLUSH, 'cancel': 1, 'lose channel': 1, 'lose executor': 1}, 2,
                                                  bundle=KEYED),
    'bundle, Redis is lost twice': Scenario({'roll back redis': 2, 'flush redis': 1}, 2, bundle=BUNDLE),
    'prefetch, a row of long jobs': Prefetch('ssLLLLLLLLb', workers=1),
    'prefetch, short and long jobs in turns': Prefetch('sLsLsLLb', workers=1),
    'prefetch, two workers': Prefetch('sLLLb'),
    'prefetch, a worker is killed': Prefetch('sLLb', {'crash worker': 1}),
    'audit, bundles and prefetch': Counts('audit', MIXED, {'meet delivery': 1, 'give back': 1, 'stall': 1}, 3),
    'audit, a delivery at each count': Counts('audit', MIXED, {'meet delivery': 3}, 3, are_short=True),
    'audit, a stranger': Counts('audit', MIXED, {'meet delivery': 1, 'stall': 1}, has_stranger=True),
    'look, bundles and prefetch': Counts('look', MIXED, {'lose message': 1, 'give back': 2, 'stall': 2}, 3),
    'look, the worker is lost': Counts('look', MIXED, {'lose worker': 1, 'give back': 1, 'stall': 1}, 3),
    'look, a stranger': Counts('look', MIXED, {'stall': 1}, has_stranger=True),
    'keda, from zero': Counts('keda', MIXED, {'lose worker': 1, 'give back': 1}),
    'pools, crashes': Pools({'crash': 2, 'lose channel': 1}, memory=1),
    'pools, memory_max is too little': Pools({'crash': 1, 'retry': 1, 'cancel': 1}, needs=8),
    'pools, no large worker': Pools({'crash': 1, 'cancel': 1}, workers='no large'),
    'pools, from zero': Pools(RETRY, is_delayed=True, workers='scaled'),
    'pools, from zero, rollback': Pools(ROLLBACK, workers='scaled'),
    'pools, rollback': Pools({**ROLLBACK, 'crash': 1}),
    'pools, total loss': Pools({**FLUSH, 'crash': 1}),
    'pools, a message is lost': Pools({**LOSS, 'crash': 1}),
    'pools, a message is republished': Pools({**LOSS, 'search early': 1}, only_large='option', is_kept=True),
    'pools, a limited key': Pools({**RETRY, 'cancel': 1}, 3, only_large='key', is_delayed=True),
    'pools, a foreign producer': STRAY._replace(faults={**FLUSH, 'crash': 1}),
    'pools, a foreign producer, from zero': Pools({'crash': 1, 'cancel': 1}, is_foreign=True, workers='scaled'),
    'pools, one is removed': Pools({'remove pool': 1, 'crash': 1, 'cancel': 1}),
    'pools, one is removed, total loss': Pools({**FLUSH, 'remove pool': 1}, only_large='key', is_delayed=True),
}

NEEDED = {
    'accept_never_creates': ('D', Scenario({'expire record': 1}, 1)),
    'unconfirmed_not_counted': ('E', Scenario({'expire unconfirmed': 1}, 1)),
    'claim_counts_unconfirmed': ('N', Scenario({'expire unconfirmed': 1}, 1)),
    'idempotency_waits': ('N', Scenario({'refuse publish': 1, 'crash gateway': 1}, 1, requests=(0, 0))),
    'fence_own_field': ('1', Scenario({'drain': 1}, 1)),
    'fence_from_time': ('1', Scenario({**FLUSH, 'lose confirm': 1}, 2)),
    'epoch_from_time': ('N', Scenario(FLUSH, 1)),
    'older_epoch_recreates': ('N', Scenario(FLUSH, 1)),
    'same_epoch_is_gone': ('D', Scenario({'expire record': 1, 'lose confirm': 1}, 2)),
    'removed_stays_gone': ('D', Scenario(REMOVAL, 3, workers=1)),
    'removal_outlives_messages': ('D', Scenario(REMOVAL, 3, workers=1)),
    'only_ended_are_removed': ('N', Scenario({**RESTART, **LOSS, 'expire unconfirmed': 1}, 2, workers=1)),
    'later_not_run': ('B', Scenario({'transient error': 1}, 1)),
    'claim_knows_itself': ('L', Scenario({'lose reply': 1}, 1)),
    'ask_twice': ('L', Scenario({'lose channel': 1}, 1)),
    'terminal_stays': ('C', Scenario({'cancel': 1}, 1)),
    'settle_checks_fence': ('1', Scenario({'run lease over': 1, 'lose channel': 1}, 2)),
    'hold_recreates': ('N', Scenario({**FLUSH, 'lose channel': 1}, 2)),
    'settle_accepts_rollback': ('N', Scenario({**ROLLBACK, 'permanent error': 1}, 2)),
    'replayed_finish_wins': ('1', Scenario({**ROLLBACK, 'lose channel': 1}, 2)),
    'cancel_leaves_tombstone': ('C', Scenario({**FLUSH, 'cancel': 1}, 2)),
    'outbox_done_by_entry': ('N', Scenario({'lose confirm': 1, 'permanent error': 1, 'retry': 1}, 3)),
    'ack_after_settle': ('N', Scenario({'crash worker': 1}, 1)),
    'successor_before_ack': ('N', Scenario({'crash worker': 1, 'transient error': 1}, 2)),
    'stored_before_ack': ('N', Scenario({**ALARM, 'crash worker': 1}, 3, workers=1)),
    'successor_in_ring': ('N', Scenario({**ALARM, **ROLLBACK}, 3, workers=1)),
    'successor_renews_entry': ('N', Scenario({**ALARM, 'refuse publish': 1}, 3, workers=1)),
    'defer_duplicates': ('N', Scenario({'lose channel': 1, 'crash worker': 1}, 2)),
    'copy_new_per_publish': ('L', Scenario({'lose confirm': 1}, 1)),
    'detach': ('L', Scenario({'lose channel': 1}, 1)),
    'detach_retold': ('L', Scenario({**ROLLBACK, 'lose channel': 1}, 2)),
    'accept_after_confirm': ('N', Scenario({'refuse publish': 1}, 1)),
    'accept_before_told': ('N', Scenario({'expire unconfirmed': 1}, 1)),
    'retry_outbox_atomic': ('N', Scenario({'permanent error': 1, 'retry': 1, 'crash gateway': 1}, 3)),
    'relay_forgets_last': ('N', Scenario({'refuse publish': 1, 'crash gateway': 1}, 2)),
    'replica_before_answer': ('S', Replicated(ROLLBACK, 1, workers=1)),
    'replica_before_ack': ('N', Replicated(HOST, 2, workers=1)),
    'write_before_wait': ('S', Replicated({**ROLLBACK, 'lose reply': 1}, 2, workers=1)),
    'redo_ring': ('N', Scenario(ROLLBACK, 1)),
    'replay_renews_ring': ('N', Scenario({'roll back redis': 2}, 2)),
    'replay_is_repeated': ('N', Scenario({**ROLLBACK, 'cut replay': 1}, 2, workers=1)),
    'only_writes_trim_ring': ('N', Scenario({**ROLLBACK, 'replace primary': 1}, 2, workers=1)),
    'claimed_end_in_ring': ('N', Scenario({**ROLLBACK, 'crash worker': 2}, 3)),
    'ring_keeps_answer': ('N', Scenario({**ROLLBACK, 'transient error': 2}, 3)),
    'room_sends_before_ack': ('N', Scenario({'crash gateway': 1}, 1, waits=True)),
    'room_keeps_lost': ('N', Scenario(FLUSH, 1, waits=True)),
    'member_counts_once': ('G', Scenario({'permanent error': 1, 'retry': 1}, 2, members=2)),
    'parent_ends_by_state': ('G', Scenario({'cancel': 1}, 1, members=2, workers=1)),
    'lost_members_made_again': ('N', Scenario(FLUSH, 1, members=1, workers=1)),
    'cancelled_begins_anew': ('T', Scenario({**FLUSH, **RETRY}, 3, members=1, workers=1)),
    'visits_see_ended': ('T', Scenario({**FLUSH, 'permanent error': 1}, 2, members=1)),
    'member_restores_parent': ('V', Scenario({**FLUSH, 'transient error': 1}, 2, members=1, workers=1)),
    'visit_is_no_loss': ('G', Scenario({}, 0, members=1, workers=1)),
    'split_in_ring': ('N', Scenario(ROLLBACK, 1, members=1, workers=1)),
    'member_cancel_in_ring': ('N', Scenario({**ROLLBACK, 'cancel': 1}, 2, members=1, workers=1)),
    'finish_makes_new': ('N', Scenario({}, 0, bundle=BUNDLE)),
    'old_bundle_is_gone': ('D', Scenario({'expire record': 1, 'age bundle': 1, 'lose channel': 1}, 3, bundle=BUNDLE)),
    'records_outlive_youth': ('D', Scenario({'expire record': 1}, 1, bundle=BUNDLE)),
    'first_record_is_gone': ('K', Scenario({'expire unconfirmed': 1}, 1, bundle=KEYED)),
    'older_bundle_recreates': ('N', Scenario(FLUSH, 1, bundle=BUNDLE)),
    'finish_spares_ended': ('C', Scenario({'cancel': 1}, 1, bundle=BUNDLE)),
    'finish_in_ring': ('N', Scenario(ROLLBACK, 1, bundle=BUNDLE)),
    'refused_not_in_ring': ('R', Scenario({**ROLLBACK, 'cancel': 1}, 2, bundle=BUNDLE)),
    'replay_keeps_fence': ('R', Scenario({**ROLLBACK, 'permanent error': 1, 'lose confirm': 1}, 3, bundle=BUNDLE)),
    'results_before_ack': ('N', Scenario({'crash worker': 1}, 1, bundle=BUNDLE)),
    'alone_accepted': ('N', Scenario({'lose executor': 1}, 1, bundle=BUNDLE)),
    'alone_before_ack': ('N', Scenario({'lose executor': 1, 'crash worker': 1}, 2, bundle=BUNDLE)),
    'begun_once': ('T', Scenario({}, 0, workers=1, bundle=DEADLY)),
    'overdue_republished': ('T', Scenario({'transient error': 1, 'lose ladder copy': 1}, 2)),
    'suspects_republished': ('T', Scenario(LOSS, 1)),
    'copy_before_told': ('N', Suspects(LOSS)),
    'repeat_saves_copy': ('N', Suspects({**LOSS, 'crash gateway': 1})),
    'overtaken_are_suspects': ('T', Suspects(LOSS)),
    'bundle_counts_full': ('S', Suspects({}, is_bundled=True)),
    'held_are_counted': ('S', Suspects({'hold': 1})),
    'passed_is_newest': ('S', Suspects({'pass on': 1})),
    'resent_is_newest': ('S', Suspects(LOSS)),
    'suspected_twice': ('S', Suspects({})),
    'held_has_no_claim': ('H', Prefetch('sLL', {'crash worker': 1}, workers=1)),
    'held_is_requeued': ('W', Prefetch('sLL')),
    'cancel_before_requeue': ('D', Prefetch('sLL', workers=1)),
    'prefetch_stays_suspended': ('D', Prefetch('Lb', workers=1)),
    'free_slot_resumes_prefetch': ('W', Prefetch('Lb', workers=1)),
    'suspend_disables_singles': ('D', Prefetch('sLLL', workers=1)),
    'requeued_goes_first': ('D', Prefetch('LLb', workers=1)),
    'short_enables_one_channel': ('D', Prefetch('sLLL', workers=1)),
    'long_enables_no_channel': ('D', Prefetch('LLL', workers=1)),
    'audit_counts_bundled_jobs': ('A', Counts('audit', ((0,), (1, 2)), {'give back': 1})),
    'audit_counts_held': ('A', Counts('audit', TWO_IN_ONE, {'meet delivery': 2, 'stall': 1}, 3)),
    'audit_counts_again': ('A', Counts('audit', SINGLES, {'meet delivery': 1})),
    'audit_drops_moved': ('A', Counts('audit', SINGLES, {'meet delivery': 2}, are_short=True)),
    'look_asks_both_queues': ('M', Counts('look', MIXED, {'give back': 1})),
    'beat_reports_held': ('M', Counts('look', TWO_IN_ONE, {'stall': 2})),
    'look_is_repeated': ('M', Counts('look', SINGLES, {'stall': 1}, has_stranger=True)),
    'bundles_have_own_queue': ('A', Counts('audit', ((0,), (1, 2)), {'give back': 1})),
    'scaler_counts_bundles': ('T', Counts('keda', TWO_IN_ONE)),
    'growth_is_no_attempt': ('X', Pools({})),
    'grown_before_ack': ('N', Pools({})),
    'claim_checks_pool': ('P', STRAY),
    'claim_checks_options': ('S', Pools({'crash': 1})),
    'too_large_is_placed_again': ('T', Pools({'crash': 1})),
    'place_checks_options': ('P', Pools({'crash': 1}, is_delayed=True)),
    'abandoned_job_moves': ('T', Pools({**ROLLBACK, 'remove pool': 1})),
    'place_in_ring': ('T', Pools(ROLLBACK, workers='scaled')),
    'key_limits_growth': ('P', Pools({}, memory=1, only_large='key')),
    'no_pool_no_move': ('P', Pools({'remove pool': 1}, only_large='key', is_delayed=True)),
    'born_has_pool': ('M', Pools({**FLUSH, 'remove pool': 1}, memory=4)),
    'larger_size_wins': ('T', Pools(ROLLBACK, workers='scaled')),
    'record_regains_options': ('F', Pools({}, lacks_options=True)),
    'key_stops_default_worker': ('P', Pools({**FLUSH, 'remove pool': 1}, only_large='key', is_delayed=True)),
    'pool_has_own_index': ('T', Pools({}, workers='scaled')),
    'strays_are_placed': ('T', STRAY._replace(workers='scaled')),
    'search_asks_all_pools': ('M', STRAY),
}

TOGETHER = {
    ('transition_before_publish', 'defer_duplicates'): ('N', Scenario({'transient error': 1}, 1)),
    ('drain_keeps_fence', 'fence_from_time'): ('1', Scenario({'drain': 1}, 1)),
    ('members_count_early', 'visits_see_ended'): ('N', Scenario(FLUSH, 1, members=1)),
    ('stale_claims_again', 'settle_accepts_rollback'): ('N', Scenario(ROLLBACK, 1)),
}

LARGE = {
    'large group, cancel': Scenario({'cancel': 1, 'lose channel': 1}, 2, members=2),
    'large group, total loss': Scenario(FLUSH, 1, members=2),
    'large group, total loss, a worker, too': Scenario({**FLUSH, 'crash worker': 1}, 2, members=2, workers=1),
    'large group, total loss, two workers, one crashes': Scenario({**FLUSH, 'crash worker': 1}, 2, members=1),
    'large group, rollback': Scenario(ROLLBACK, 1, members=2),
    'large group, rollback, two workers, a failure': Scenario({**ROLLBACK, 'permanent error': 1}, 2, members=1),
    'large group, rollback, cancel': Scenario({**ROLLBACK, 'cancel': 1}, 2, members=2, workers=1),
    'large group, rollback, failure': Scenario({**ROLLBACK, 'permanent error': 1}, 2, members=2, workers=1),
    'large group, rollback, a worker, too': Scenario({**ROLLBACK, 'crash worker': 1}, 2, members=2, workers=1),
    'large bundle, rollback, a copy': Scenario({**ROLLBACK, 'lose confirm': 1, 'crash worker': 1, 'crash gateway': 1},
                                               3, bundle=BUNDLE),
    'large bundle, rollback, two jobs': Scenario({**ROLLBACK, 'lose channel': 1, 'transient error': 1}, 2,
                                                 requests=(0, 1), bundle=BUNDLE),
}

LIMITS = {
    'each count of an audit meets another delivery, and a job waits behind a long one': (
        'A', Counts('audit', ((0,), (1,), (2,)), {'meet delivery': 2, 'give back': 1}, 3)),
    'a stranger keeps the delivery of a job without a copy for ten minutes': (
        'M', Counts('look', SINGLES, {'stall': 2}, has_stranger=True)),
    'pools: a move to a pool without workers is lost with its gateway': (
        'T', Pools({**ROLLBACK, 'crash': 1}, workers='no large')),
}

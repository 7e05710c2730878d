# SPDX-License-Identifier: Apache-2.0
"""The store of pools.py: the scripts, as far as they concern the pool and the memory of one job. Each takes the job's
Record, and returns the new one."""

from typing import NamedTuple

DEFAULT, LARGE, DUE = "default", "large", "due"  # queues
ENDS = ("completed", "failed", "cancelled")


class Message(NamedTuple):
    queue: str
    memory: int
    memory_max: int  # 0: absent
    pool: str  # the option
    excludes_default: bool = False  # its key does not permit that pool
    attempt: int = 0


class Record(NamedTuple):
    """Includes the job's other keys."""

    state: str = ""  # "": Redis has lost it
    placed: str = DEFAULT
    memory: int = 0
    memory_max: int = 0
    pool: str = ""
    attempt: int = 0
    fence: int = 0
    index: str = ""  # the pool whose index has the job
    kept: Message | None = None  # the field `message`
    input: Message | None = None  # of a failed job
    outbox: Message | None = None

    @property
    def is_live(self):
        return self.state not in ("", *ENDS)


def move(record, pool, rules):
    return record._replace(placed=pool, index=pool if "pool_has_own_index" in rules else DEFAULT)


def recreate(message, rules):
    pool = message.pool or (LARGE if message.queue == LARGE and "born_has_pool" in rules else DEFAULT)
    return move(Record("pending", pool, message.memory, message.memory_max, message.pool, message.attempt), pool, rules)


def corrected(message, record):
    return message._replace(queue=record.placed, memory=record.memory, memory_max=record.memory_max, pool=record.pool)


def agrees(message, record):
    return corrected(message, record)._replace(queue=message.queue) == message


def restore_growth(record, message, rules):
    if message.memory <= record.memory or "larger_size_wins" not in rules:
        return record
    return move(record._replace(memory=message.memory), LARGE if message.queue == LARGE else record.placed, rules)


def reconcile(record, message, rules):
    if "record_regains_options" in rules:
        record = record._replace(pool=record.pool or message.pool, memory_max=record.memory_max or message.memory_max)
    if record.memory_max:
        record = restore_growth(record, message, rules)
    return move(record, record.pool or record.placed, rules)


def place(record, message, pool, has_lease, rules):
    """pool: the gateway's choice, or "". Also returns the answer."""
    if not record.is_live:
        return record, "terminal" if record.state else "gone"
    record = reconcile(record, message, rules)
    if not agrees(message, record) and "place_checks_options" in rules:
        return record, "mismatch"
    if pool and (record.state != "in-progress" or (not has_lease and "abandoned_job_moves" in rules)):
        record = move(record, pool, rules)
    return record, "ok"


def hold(record, claim, rules, wins=False):
    """Returns None unless the claim holds the job, or is restored because Redis has lost it."""
    if record.state in ("cancelled", "completed"):
        return None
    if record.fence == claim.fence:
        return record if record.state == "in-progress" else None
    if not claim.is_of_older_epoch or (not wins and (record.fence > claim.fence or record.state == "failed")):
        return None
    record = restore_growth(record, claim.message, rules) if record.state else recreate(claim.message, rules)
    return move(record._replace(state="in-progress", fence=claim.fence, attempt=claim.attempt), record.placed, rules)


def grow(record, memory, rules):
    return record._replace(state="pending", memory=memory, kept=record.kept and record.kept._replace(memory=memory),
                           attempt=record.attempt - ("growth_is_no_attempt" in rules))


def end(record, state, message=None):
    return record._replace(state=state, input=message if state == "failed" else None, index="")


def retry(record, rules):
    return move(record._replace(state="pending", outbox=record.input, input=None), record.placed, rules)

# SPDX-License-Identifier: Apache-2.0
"""The store's Lua scripts as Python functions, on a Redis of their own.

The function library is that of the build, so build after you have changed a script.
After every test the books must balance: accepted = the sum of all states. A
test file imports the fixtures server, store, pending and group from here.
"""

import functools
import hashlib
import json
import pathlib
import re
import socket
import struct
import subprocess
import time
import uuid

import pytest
import redis

from harness import BUILD

LUA = pathlib.Path(__file__).resolve().parents[3] / "common" / "store" / "lua"
KIND = "hash"
DAY = 86_400_000
LEASE = 15_000
KEPT_MAX = 1 << 20
LIVE = ("pending", "in-progress", "retrying")
STATES = LIVE + ("completed", "failed", "cancelled")
SCRIPTS = {path.stem: path for path in LUA.glob("*/*.lua") if path.parent.name != "lib"}
CHECK = '{"method":"freivalds","probes":2,"bound":%s}'
# One call for all records, since some tests leave thousands.
STATES_AND_TTLS = """local records = {}
for _, key in ipairs(redis.call('KEYS', 'job:*')) do
    records[key:sub(5)] = {redis.call('HGET', key, 'state'), redis.call('PTTL', key)}
end
return cjson.encode(records)"""


@functools.cache
def library(old="", new=""):
    """Returns the id and the text of the library, or of a variant in which `new` replaces `old`."""
    text = pathlib.Path(BUILD, "common/store/library.lua").read_text()
    own = re.match(r"#!lua name=millrace_(\w+)", text)[1]
    if not old:
        return own, text
    assert text.count(old) == 1
    other = hashlib.sha256((own + old + new).encode()).hexdigest()[:len(own)]
    return other, text.replace(own, other).replace(old, new)


def load_library(client, *variant):
    """Loads it unless the server has it."""
    own, text = library(*variant)
    if not client.execute_command("FUNCTION", "LIST", "LIBRARYNAME", f"millrace_{own}"):
        client.execute_command("FUNCTION", "LOAD", "REPLACE", text)


def function_of(script, *variant):
    return f"{script}_{library(*variant)[0]}"


def run_script(client, script, *arguments):
    return client.execute_command("FCALL", function_of(script), 0, *arguments)


def pack(value):
    """As common/store/request.c does it."""
    if value is None or isinstance(value, bool):
        return {None: b"\xc0", False: b"\xc2", True: b"\xc3"}[value]
    if isinstance(value, dict):
        return struct.pack(">BI", 0xdf, len(value)) + b"".join(pack(part) for pair in value.items() for part in pair)
    if isinstance(value, (list, tuple)):
        return struct.pack(">BI", 0xdd, len(value)) + b"".join(map(pack, value))
    text = value if isinstance(value, bytes) else str(value).encode()
    return struct.pack(">BI", 0xdb, len(text)) + text


def by_name(pairs):
    return dict(zip(pairs[::2], pairs[1::2]))


class Answer(str):
    """The word of a script's answer, with its fields as attributes. A flag is 1 or None."""

    def __new__(cls, reply):
        word, fields = decoded(reply if isinstance(reply, list) else [reply, []])
        answer = super().__new__(cls, word)
        vars(answer).update(by_name(fields))
        return answer


def ask(client, script, /, **request):
    """Calls a script in the server's epoch."""
    return Answer(run_script(client, script, client.get("epoch"), pack(request)))


def refusing(client, error):
    """Returns the name of a function that answers with this error."""
    name = "refusing_" + hashlib.sha256(error.encode()).hexdigest()[:8]
    client.execute_command("FUNCTION", "LOAD", "REPLACE", f"#!lua name={name}\nredis.register_function("
                           f"'{name}', function() return redis.error_reply([[{error}]]) end)")
    return name


def as_resp(word):
    return f"${len(word)}\r\n{word}\r\n".encode()


def decoded(reply):
    if isinstance(reply, bytes):
        return reply.decode(errors="surrogateescape")
    if isinstance(reply, list):
        return [decoded(part) for part in reply]
    return reply


@pytest.fixture(scope="session")
def server(tmp_path_factory):
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = probe.getsockname()[1]
    folder = tmp_path_factory.mktemp("redis")
    process = subprocess.Popen(
        ["redis-server", "--port", str(port), "--bind", "127.0.0.1", "--save", "", "--dir", str(folder)],
        stdout=subprocess.DEVNULL,
    )
    client = redis.Redis(port=port)
    end = time.monotonic() + 60
    while True:
        try:
            client.ping()
            break
        except redis.ConnectionError:
            assert time.monotonic() < end, "redis-server does not come up"
            time.sleep(0.01)
    yield client
    process.terminate()
    process.wait()


class Job:
    """What its message says."""

    def __init__(self, store, idem="", digest="", deadline=0, attempt=0, refs=None, parent=None, member=0, id=None,
                 group=None):
        self.id = id or str(uuid.uuid4())
        self.epoch = store.epoch
        self.copy = uuid.uuid4().hex
        self.created = store.now()
        self.idem, self.digest, self.deadline, self.attempt = idem, digest, deadline, attempt
        self.refs, self.parent, self.member, self.group = refs, parent, member, group

    def born(self, losses_max=2, **more):
        if self.refs is not None:
            more["refs"] = self.refs
        if self.parent is not None:
            more.update(parent=self.parent, member=self.member)
        if self.group is not None:
            more["group"] = self.group
        return json.dumps({"kind": KIND, "created": self.created, "deadline": self.deadline, "idem": self.idem,
                           "digest": self.digest, "max": 3, "attempt": self.attempt, "losses_max": losses_max,
                           "retention": DAY, "kept_max": KEPT_MAX, **more})


class Lease:
    def __init__(self, job, owner, copy, answer, epoch, kind="run"):
        self.job, self.owner, self.copy, self.epoch = job, owner, copy, epoch
        word, self.fence, self.attempt, self.errors, self.started = answer[:5]
        assert word == kind

    def born(self):
        return self.job.born(attempt=self.attempt, errors=self.errors, started=self.started, owner=self.owner,
                             copy=self.copy)


class Store:
    """The scripts as functions."""

    def __init__(self, client):
        self.r = client
        load_library(client)
        self.run_id = "first-run"
        self.boot()

    def boot(self, fence=0):
        self.epoch = run_script(self.r, "boot", self.run_id, "", fence).decode()
        return self.epoch

    def new_epoch(self):
        """As after a restart that lost nothing."""
        self.run_id = uuid.uuid4().hex
        old = self.epoch
        assert int(self.boot()) > int(old)

    def lose_all(self):
        self.r.flushall()
        self.new_epoch()

    def snapshot(self):
        """What stands on the disk."""
        return {key: (max(0, self.r.pttl(key)), self.r.dump(key)) for key in self.r.keys()}

    def roll_back(self, snapshot):
        """Forgets all that came later; a restart is a new epoch as well."""
        self.r.flushall()
        for key, (ttl, dump) in snapshot.items():
            self.r.restore(key, ttl, dump)

    def call(self, name, *arguments, epoch=None):
        return decoded(run_script(self.r, name, epoch or self.epoch, *arguments))

    def ask(self, script, /, **request):
        return Answer(run_script(self.r, script, self.epoch, pack(request)))

    def now(self):
        seconds, micros = self.r.time()
        return seconds * 1000 + micros // 1000

    def create(self, job):
        more = (job.idem, job.digest) if job.idem or job.refs is not None or job.group else ()
        if job.refs is not None or job.group:
            more += (job.refs or "",)
        if job.group:
            more += (job.group,)
        return self.call("create", job.id, KIND, job.created, job.deadline, 3, "", *more)

    def accept(self, job):
        return self.call("accept", job.id, job.epoch)

    def claim(self, job, owner="w1", copy=None, second=0, lease=LEASE, packed=None, **born):
        return self.call("claim", job.id, job.copy if copy is None else copy, owner, job.epoch, 7, lease, second,
                         job.born(**born), *([packed] if packed else []))

    def leased(self, job, owner="w1", copy=None, **more):
        answer = self.claim(job, owner, copy, **more)
        return Lease(job, owner, job.copy if copy is None else copy, answer, self.epoch)

    def of_owner(self, name, lease, *arguments):
        return self.call(name, lease.job.id, lease.fence, lease.epoch, lease.born(), *arguments)

    def renew(self, lease, progress=0.5, away=0, lease_ms=LEASE, checkpoint=()):
        return self.of_owner("renew", lease, lease_ms, progress, away, DAY, *((0, 0, *checkpoint) if checkpoint else ()))

    def finish(self, lease, result=b"r" * 64, with_pull=1, verified="", blob="", size="", replay=()):
        return self.of_owner("finish", lease, DAY, "application/octet-stream", with_pull, result, verified,
                             blob, size, *replay)

    def fail(self, lease, why="transient", wait=1000, packed=b"packed", losses_max=2, code="io", detail="it broke",
             replay=(), kept_max=KEPT_MAX):
        return self.of_owner("fail", lease, DAY, why, code, detail, wait, losses_max, kept_max, packed, *replay)

    def drain(self, lease):
        return self.of_owner("drain", lease)

    def outbox(self, job, packed=b"packed", bound=1 << 20):
        return self.call("outbox", job.id, job.epoch, job.born(), bound, packed)

    def cancel(self, job, seen=None, kind=None, created=None):
        return self.ask("cancel", id=job.id, retention=DAY, seen=seen, kind=kind, created=created)

    def result(self, job):
        return self.ask("get", id=job.id, with_result=True)

    def reclaim_memory(self):
        """Returns whether something was dropped."""
        return bool(self.ask("reclaim", verb="redis").has_more)

    def reclaim_disk(self, needed, wanted):
        """Returns whether something was dropped, and the blobs to delete."""
        answer = self.ask("reclaim", verb="disk", needed=needed, wanted=wanted)
        return bool(answer.has_more), answer.names

    def trim_surplus(self, kept_max=KEPT_MAX, disk_lack=0, disk_free=0, is_memory_short=False):
        """Returns the same."""
        answer = self.ask("trim_surplus", keep=30 * DAY, retention=DAY, blob_ttl=DAY, kept_max=kept_max,
                          disk_lack=disk_lack, disk_free=disk_free, is_memory_short=is_memory_short)
        return bool(answer.has_more), answer.names

    def needed_blobs(self, *names, grace=0):
        return self.ask("blobs_needed", grace=grace, names=names).names

    def begin_bulk(self, id, verb, filter, begun=None):
        """Returns the operation's fields, as does bulk()."""
        return by_name(self.ask("bulk", id=id, retention=DAY, verb=verb, filter=json.dumps(filter), begun=begun).bulk)

    def bulk(self, id):
        return by_name(self.ask("bulk", id=id).bulk)

    def pull(self, top=10, idem=""):
        """Without the wait after a restart."""
        self.r.delete("settling")
        return by_name(self.ask("pull", kind=KIND, top=top, idem=idem).items)

    def replay_pull(self, job, result, idem=""):
        return self.ask("pulled", kind=KIND, idem=idem, retention=DAY, answer=pack({"items": [[job.id, result]]}))

    def beat(self, name, slots=1, busy=0, samples="", **more):
        return self.beat_as(name, {"slots": slots}, {"slots": slots, "busy": busy, **more}, busy, samples)

    def beat_as(self, name, profile, own, busy=0, samples=""):
        return self.ask("beat", name=name, json=json.dumps({"id": name, **own}), samples=samples, slots="[]",
                        profile=json.dumps(profile), busy=busy)

    def step(self, task="", kept_max=0):
        """Returns whether there are more steps, and the task."""
        answer = self.ask("tasks", retention=DAY, kept_max=kept_max, task=task, inline_max=1 << 18)
        return hasattr(answer, "has_more"), answer.last_id

    def schedule(self, verb, id=None, **more):
        return self.ask("schedule", verb=verb, id=id, **{"text": "{}", "sender": "", "idem": "", "needs": "", **more})

    def admit(self, what, id, size, waiting_max=0):
        """For the sender ann, who may keep 1,000 bytes."""
        return self.ask("quota", verb="admit", sender="ann", waiting_max=waiting_max, bytes_max=1000, upload_ms=DAY,
                        needs=[{"what": what, "id": id, "idem": "", "bytes": size}])

    def stats(self, detail="beats"):
        return json.loads(self.ask("stats", detail=detail, pools="{}").data)

    def record(self, job):
        return {k.decode(): v.decode() for k, v in self.r.hgetall(f"job:{job.id}").items()}

    def kept(self):
        """Bytes of the inputs of failed jobs: what the store counts."""
        return int(self.r.get("kept:bytes") or 0)

    def state(self, job):
        return self.record(job).get("state")

    def ttl(self, key):
        return self.r.pttl(key)

    def audit(self):
        """The books balance, and every record stands where the index says."""
        jobs = self.stats()["jobs"]
        assert jobs["accepted"] == sum(n for state, n in jobs.items() if state != "accepted"), jobs
        found, records = {}, json.loads(self.r.eval(STATES_AND_TTLS, 0))
        for job, (state, ttl) in records.items():
            if state in LIVE:
                found.setdefault(state, set()).add(job)
                assert ttl == -1, "a counted record must not expire"
            else:
                assert ttl > 0, "an uncounted or ended record must expire"
        inputs = {key[3:].decode(): self.r.strlen(key) for key in self.r.keys("in:*") if self.r.pttl(key) > 0}
        entries = dict(entry.decode().split("|") for entry in self.r.zrange("kept", 0, -1))
        assert self.kept() == sum(map(int, entries.values())), "the sum is that of its entries"
        assert inputs == {job: int(entries.get(job, -1)) for job in inputs}, "each kept input is counted"
        for place, state in enumerate(("pending", "in-progress", "retrying")):
            index = self.r.zrangebyscore(f"ix:{KIND}", place * 10**13, f"({(place + 1) * 10**13}")
            assert {i.decode() for i in index} == found.get(state, set()), state
        names = {job.decode() for job in self.r.zrange("jobs", 0, -1)}
        assert {job for jobs in found.values() for job in jobs} <= names, "each counted job is listed"
        self.audit_listed(records)
        self.audit_ties({job for jobs in found.values() for job in jobs})
        self.audit_sets(found)

    def audit_listed(self, records):
        """Each job that has ended is in the index of its state, and that has no others."""
        at = dict(self.r.zrange("jobs", 0, -1, withscores=True))
        for place, state in enumerate(("completed", "failed", "cancelled"), 1):
            index = dict(self.r.zrangebyscore(f"listed:{KIND}", place * 10**13, f"({(place + 1) * 10**13}", withscores=True))
            assert index.keys() <= at.keys(), state
            for job in at.keys() & {job.encode() for job, (found, _) in records.items() if found == state}:
                assert index.get(job) == place * 10**13 + at[job], state

    def audit_ties(self, live):
        """What groups and blobs leave behind ends with their jobs."""
        for key in self.r.keys("blob:*"):
            needing = {job.decode() for job, till in self.r.zrange(key, 0, -1, withscores=True) if till == float("inf")}
            assert needing <= live, "a blob is needed without end by live jobs alone"
            assert (self.r.pttl(key) == -1) == bool(needing)
        for key in [*self.r.keys("group:*"), *self.r.keys("sealed:*"), *self.r.keys("open:*")]:
            assert self.r.pttl(key) > 0 or key.decode().split(":")[1] in live, key

    def audit_sets(self, found):
        """Each set has its live members by state, counts the others, and lasts while there are any."""
        sets = {key.decode()[4:] for key in self.r.keys("set:*")}
        assert {key.decode().split(":")[1] for key in self.r.keys("set-*")} <= sets
        for name in sets:
            view = self.view(name)
            assert view["accepted"] == sum(view[state] for state in STATES), view
            live = {job.decode() for job in self.r.zrange(f"set-live:{name}", 0, -1)}
            for state in LIVE:
                here = {job for job in found.get(state, ()) if self.r.hget(f"job:{job}", "group") == name.encode()}
                assert here <= live and len(here) == view[state], state
            for key in ("set:", "set-ends:"):
                assert not self.r.exists(key + name) or (self.r.pttl(key + name) == -1) == bool(live), key

    # -- sets

    def make_set(self, name="", id=None, **more):
        id = id or new_set_id(self)
        texts = dict.fromkeys(("callback", "idem", "digest", "sender", "description"), "")
        numbers = dict.fromkeys(("on_fail", "size", "retain"), 0)
        assert self.ask("group_make", id=id, name=name, retention=DAY, **texts | numbers | more) == "ok"
        return id

    @staticmethod
    def _view(fields):
        group = by_name(fields)
        numbers = ("accepted", *STATES, "ends", "on_fail", "created_ms", "began_ms", "finished_ms", "cpu_ms")
        return group | {name: int(group[name]) for name in numbers} | {"errors": json.loads(group["errors"])}

    def view(self, name, watch=False):
        answer = self.ask("group_get", id=name, retention=DAY, watch=watch)
        return self._view(answer.group) if answer == "ok" else answer

    def close_set(self, name, cancel=None, made=None):
        answer = self.ask("group_close", id=name, retention=DAY, cancel=cancel, made=made)
        return self._view(answer.group) if answer == "ok" else answer

    def ends(self, name, after=0, limit=100, watch=False):
        """State, next position, ids."""
        answer = self.ask("group_ends", id=name, retention=DAY, after=after, limit=limit, watch=watch)
        return by_name(answer.group)["state"], int(answer.position), answer.records[::2]


def new_set_id(store):
    """A UUIDv7 of the server's time."""
    moment = f"{store.now():012x}"
    return f"{moment[:8]}-{moment[8:]}-7{uuid.uuid4().hex[:3]}-{str(uuid.uuid4())[19:]}"


@pytest.fixture
def store(server):
    server.flushall()
    store = Store(server)
    yield store
    store.audit()


@pytest.fixture
def pending(store):
    return make_pending(store)


def make_pending(store, **more):
    job = Job(store, **more)
    assert store.create(job) == "ok"
    assert store.accept(job) == "ok"
    return job


def expire_lease(store, job):
    store.r.hset(f"job:{job.id}", "lease", store.now() - 1)


class Group:
    """A parent and its members, as workers and the relay see them."""

    def __init__(self, store, total=3, **more):
        self.store, self.total = store, total
        self.parent = make_pending(store, **more)
        self.packed = b'{"id":"%s","params":"{}","body":4}\nbody' % self.parent.id.encode()

    def form(self):
        """What the members' messages have in common; a body and a name before the params look like the mark, too."""
        line = {"id": "", "kind": KIND, "content_type": "@MEMBER@", "parent": self.parent.id,
                "params": '{"tile":@MEMBER@}', "body": 8}
        if self.parent.refs:
            line["input"] = self.parent.refs
        return json.dumps(line, separators=(",", ":")) + "\n@MEMBER@"

    def visit(self, owner="w1"):
        """The parent's message has come back, under a new copy."""
        return self.store.leased(self.parent, owner, copy=uuid.uuid4().hex)

    def split(self, lease=None, sealed=(), total=None, layout="{}", kept_max=KEPT_MAX):
        pairs = [value for pair in sealed for value in pair]
        return self.store.of_owner("split", lease or self.visit(), DAY, kept_max, total or self.total, layout, 4000,
                                   "application/x-npy", self.packed, self.form(), *pairs)

    def relay(self):
        """Takes the members' messages out of the outbox: number -> job."""
        _, until, *items = self.store.call("outbox_take", 1000)
        members = {}
        for name, packed in zip(items[::2], items[1::2]):
            line = json.loads(packed.split("\n", 1)[0])
            assert line["id"] == name
            self.store.call("outbox_done", name, until)
            if line.get("parent") == self.parent.id:
                number = line.get("member", 0)
                members[number] = Job(self.store, id=name, parent=self.parent.id, member=number, refs=line.get("input"))
        return members

    def record(self):
        return self.store.record(self.parent)

    def state(self):
        return self.store.state(self.parent)

    def sealed(self):
        return {int(n): int(f) for n, f in self.store.r.hgetall(f"sealed:{self.parent.id}").items()}


@pytest.fixture
def group(store):
    return Group(store)


def finish_member(store, job, bound=0.5, check=None, **more):
    lease = store.leased(job, "w2", copy=uuid.uuid4().hex)
    name = f"{job.parent}-{job.member}-{lease.fence}"
    assert store.finish(lease, b"", 0, check or CHECK % bound, name, 100, **more) == "ok"
    return lease


def many_pending(store, count, kind=KIND):
    """So many newer jobs, made by hand."""
    now = store.now() + 1000
    for first in range(0, count, 5000):
        store.r.eval("""for i = ARGV[1], math.min(ARGV[1] + 4999, ARGV[4] - 1) do
            local id = string.format('00000000-0000-0000-0000-%012x', i)
            redis.call('HSET', 'job:' .. id, 'state', 'pending', 'kind', ARGV[3], 'created', ARGV[2] + i, 'max', 3)
            redis.call('ZADD', 'ix:' .. ARGV[3], ARGV[2] + i, id)
            redis.call('ZADD', 'jobs', ARGV[2] + i, id)
        end""", 0, first, now, kind, count)
    store.r.hincrby("count", f"accepted:{kind}", count)


LONG = b"long" * 100  # a result


def complete(store, job, result=LONG, is_blob=False):
    lease = store.leased(job, copy=uuid.uuid4().hex)
    job.blob = f"{job.id}-{lease.fence}"
    assert store.finish(lease, b"" if is_blob else result, 0, "", job.blob if is_blob else "", len(result)) == "ok"
    return job


def run_tasks(store):
    while store.step(kept_max=KEPT_MAX)[1]:
        pass

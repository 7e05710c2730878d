# SPDX-License-Identifier: Apache-2.0
"""Saves what a fleet has stored to files, and loads it into other servers.

    store.json    Redis: key, type, value, time to live in ms
    broker.json   RabbitMQ: exchanges, queues and bindings with their arguments, messages with their properties
    blobs/        the blob directory
    bucket.json   the objects of a bucket by key, if the fleet had one

Bytes are written as Latin-1 text, so that people can read and compare recordings. A recording is loaded as if its fleet
had stopped a moment ago: all its timestamps are shifted by the time since the recording. Nothing else changes.
"""

import datetime
import json
import os
import re
import shutil
import subprocess
import time
from pathlib import Path
from typing import Any, Dict, List

import pika  # type: ignore
import redis

import cloudpickle_copy
from harness import eventually  # type: ignore

# Times in records, messages and scores are ms since 1970. Scores in ix: and listed: add 1 to 3 x 10^13
# (common/store/lua/lib/lib.lua). The time after the dash in a worker's name must not match.
TIME = re.compile(r"(?<![0-9a-f.-])[1-3]?[0-9]{13}(?![0-9a-f.])")
SCORE_OFFSET = 10 ** 13
RANGE_MS = 3000 * 86400 * 1000  # a number this close to the recording is a time; leap days may be 8 years apart
PROPERTIES = ("content_type", "headers", "delivery_mode", "message_id", "type", "correlation_id", "timestamp")
CTL = ("/usr/lib/rabbitmq/bin/rabbitmqctl", "/opt/rabbitmq/sbin/rabbitmqctl")

Rows = List[Dict[str, Any]]


def text_of(data: bytes) -> str:
    return data.decode("latin-1")


def bytes_of(text: str) -> bytes:
    return text.encode("latin-1")


def write_json(path: str, value: Any) -> None:
    """Writes one line per entry of the outermost list or object."""
    is_list = isinstance(value, list)
    lines = [json.dumps(each, sort_keys=True) for each in (value if is_list else value.values())]
    if not is_list:
        lines = [f"{json.dumps(name)}: {line}" for name, line in zip(value, lines)]
    begin, end = ("[", "]") if is_list else ("{", "}")
    with open(path, "w", encoding="ascii") as file:
        file.write(begin + "\n" + ",\n".join(lines) + "\n" + end + "\n")


def read_json(path: str) -> Any:
    with open(path, encoding="ascii") as file:
        return json.load(file)


class Clock:
    """Shifts the timestamps of a recording that was made at `made_ms` to the present."""

    def __init__(self, made_ms: int) -> None:
        self._made, self._passed = made_ms, int(time.time() * 1000) - made_ms

    def _shift(self, match: "re.Match[str]") -> str:
        is_time = abs(int(match[0]) % SCORE_OFFSET - self._made) < RANGE_MS
        return str(int(match[0]) + self._passed) if is_time else match[0]

    def shift(self, value: Any) -> Any:
        """Shifts every timestamp in a JSON value."""
        if isinstance(value, str):
            return TIME.sub(self._shift, value)
        if isinstance(value, int) and not isinstance(value, bool):
            return int(self.shift(str(value)))
        if isinstance(value, list):
            return [self.shift(each) for each in value]
        if isinstance(value, dict):
            return {self.shift(name): self.shift(each) for name, each in value.items()}
        return value


# ---- Redis ------------------------------------------------------------------------


def _read_value(store: Any, key: bytes, kind: str) -> Any:
    if kind == "string":
        return text_of(store.get(key))
    if kind == "hash":
        return {text_of(name): text_of(value) for name, value in store.hgetall(key).items()}
    if kind == "set":
        return sorted(text_of(member) for member in store.smembers(key))
    if kind == "zset":
        return {text_of(member): f"{score:.17g}" for member, score in store.zrange(key, 0, -1, withscores=True)}
    if kind == "stream":  # pairs, because the scripts read an entry's fields by position
        return [[text_of(at), [[text_of(name), text_of(value)] for name, value in fields.items()]]
                for at, fields in store.xrange(key)]
    raise ValueError(f"{text_of(key)} is a {kind}: recording.py cannot save it yet")


def dump_store(port: int) -> Rows:
    store = redis.Redis("127.0.0.1", port)
    rows = []
    for key in sorted(store.scan_iter(count=1000)):
        kind, ttl, _ = store.pipeline().type(key).pttl(key).persist(key).execute()  # it must not expire while read
        if kind != b"none":
            rows.append({"key": text_of(key), "type": text_of(kind), "ttl": ttl,
                         "value": _read_value(store, key, text_of(kind))})
    return rows


def load_store(port: int, rows: Rows, clock: Clock) -> None:
    pipe = redis.Redis("127.0.0.1", port).pipeline()
    for row in rows:
        key, value = bytes_of(row["key"]), clock.shift(row["value"])
        if row["type"] == "string":
            pipe.set(key, bytes_of(value))
        elif row["type"] == "hash":
            pipe.hset(key, mapping={bytes_of(name): bytes_of(each) for name, each in value.items()})
        elif row["type"] == "set":
            pipe.sadd(key, *map(bytes_of, value))
        elif row["type"] == "zset":
            pipe.zadd(key, {bytes_of(member): score for member, score in value.items()})
        else:
            for at, fields in value:
                pipe.xadd(key, {bytes_of(name): bytes_of(each) for name, each in dict(fields).items()}, id=at)
        if row["ttl"] >= 0:
            pipe.pexpire(key, max(1, row["ttl"]))
    pipe.execute()


# ---- RabbitMQ ----------------------------------------------------------------------


def topology(servers: Any) -> Dict[str, Rows]:
    """The exchanges, queues and bindings that the programs have declared, as rabbitmqctl exports them."""
    env = servers.rabbitmq.program.env
    ctl = next(path for path in CTL if os.path.exists(path))
    exported = subprocess.run([ctl, "-q", "-n", env["RABBITMQ_NODENAME"], "export_definitions", "-"], env=env,
                              check=True, capture_output=True, timeout=900)
    definitions = json.loads(exported.stdout)
    return {name: definitions[name] for name in ("exchanges", "queues", "bindings")}


def is_delay(queue: str) -> bool:
    """Whether messages leave this queue on their own after a delay."""
    return queue.startswith(("millrace.delay.", "millrace.due."))


def _wait_unused(channel: Any, queue: str) -> None:
    """Waits until the queue has no consumers. Only then are a dead program's unacked messages back in it."""
    eventually(lambda: not channel.queue_declare(queue, passive=True).method.consumer_count, 30,
               what=f"no consumer of {queue}")


def _taking_order(queue: str) -> tuple[bool, bool, str]:
    """The queues whose messages move on come first. Those of long jobs keep theirs for only five seconds."""
    return ".running." not in queue, not is_delay(queue), queue


def take_messages(servers: Any, queues: Rows) -> Rows:
    """Removes and returns all messages of these queues."""
    messages = []
    connection = servers.amqp()
    channel = connection.channel()
    for queue in sorted((each["name"] for each in queues), key=_taking_order):
        _wait_unused(channel, queue)
        method, properties, body = channel.basic_get(queue, auto_ack=True)
        while method:
            kept = {name: getattr(properties, name) for name in PROPERTIES if getattr(properties, name) is not None}
            kept["headers"] = {name: value for name, value in (properties.headers or {}).items()
                               if not name.startswith("x-")}  # the broker adds these itself
            messages.append({"queue": queue, "key": method.routing_key, "properties": kept, "body": text_of(body)})
            if queue == "millrace.dead" and "x-death" in properties.headers:  # GET /dead shows its reason and time
                messages[-1]["deaths"] = [{**death, "time": death["time"].isoformat()}
                                          for death in properties.headers["x-death"]]
            method, properties, body = channel.basic_get(queue, auto_ack=True)
    connection.close()
    return messages


def _publish(channel: Any, exchange: str, key: str, message: Dict[str, Any]) -> None:
    channel.basic_publish(exchange, key, bytes_of(message["body"]), pika.BasicProperties(**message["properties"]),
                          mandatory=True)


def _shifted(message: Dict[str, Any], clock: Clock) -> Dict[str, Any]:
    """Shifts a message's timestamps. Only a bundle has some in its body; any other body is a job's input."""
    properties = {**message["properties"], "headers": clock.shift(message["properties"]["headers"])}
    if "deaths" in message:
        properties["headers"]["x-death"] = [{**death, "time": datetime.datetime.fromisoformat(death["time"])}
                                            for death in message["deaths"]]
    is_bundle = properties.get("type", "").endswith(".bundles")
    return {"properties": properties, "body": clock.shift(message["body"]) if is_bundle else message["body"]}


def load_broker(servers: Any, broker: Dict[str, Rows], clock: Clock) -> None:
    connection = servers.amqp()
    channel = connection.channel()
    channel.confirm_delivery()
    for each in broker["exchanges"]:
        channel.exchange_declare(each["name"], each["type"], durable=True, arguments=each["arguments"])
    for each in broker["queues"]:
        channel.queue_declare(each["name"], durable=True, arguments=each["arguments"])
        if ".lane." in each["name"]:  # Servers.empty() does not purge lanes
            _wait_unused(channel, each["name"])
            channel.queue_purge(each["name"])
    for each in broker["bindings"]:
        channel.queue_bind(each["destination"], each["source"], each["routing_key"])
    for message in broker["messages"]:
        exchange = message["queue"] if ".delay." in message["queue"] else ""
        _publish(channel, exchange, message["key"], _shifted(message, clock))
    connection.close()


def end_delays(servers: Any, folder: str) -> None:
    """Moves the messages of all delay queues to where the broker would send them up to 512 seconds later."""
    queues = [each for each in read_json(os.path.join(folder, "broker.json"))["queues"] if is_delay(each["name"])]
    with servers.amqp() as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        for message in take_messages(servers, queues):
            _publish(channel, "", message["key"] if ".delay." in message["queue"] else "millrace.due", message)


# ---- a bucket


def dump_bucket(s3: Any, bucket: str) -> Dict[str, str]:
    return {key: text_of(s3.get(bucket, key)) for key in s3.keys(bucket)}


def load_bucket(s3: Any, bucket: str, objects: Dict[str, str]) -> None:
    """Creates or empties the bucket, and stores the objects."""
    if bucket not in [each["Name"] for each in s3.call("list_buckets")["Buckets"]]:
        s3.call("create_bucket", Bucket=bucket)
    for key in s3.keys(bucket):
        s3.delete(bucket, key)
    for key, text in objects.items():
        s3.put(bucket, key, bytes_of(text))


# ---- a whole recording


def dump_broker(servers: Any, declared: Dict[str, Rows], folder: str, unconfirmed: str = "") -> None:
    """Removes all messages from the broker and saves them. No program may be running. `declared` is an earlier answer
    of topology(), which takes so long that messages would move on; the queues of long jobs may have been added since.
    The job `unconfirmed` is left out, so that only the outbox has it; the frozen broker received it when it resumed."""
    messages = take_messages(servers, declared["queues"])
    declared = topology(servers)
    messages += take_messages(servers, declared["queues"])
    messages = [each for each in messages if each["properties"].get("message_id") != unconfirmed]
    write_json(os.path.join(folder, "broker.json"), {**declared, "messages": messages})


def dump_data(servers: Any, blobs: str, folder: str) -> None:
    """Saves what Redis and the blob directory hold. No program may be running."""
    write_json(os.path.join(folder, "store.json"), dump_store(servers.redis_port))
    for path, _, names in os.walk(blobs):
        for name in names if os.path.basename(path) != "tmp" else ():
            target = os.path.join(folder, "blobs", os.path.basename(path))
            os.makedirs(target, exist_ok=True)
            shutil.copyfile(os.path.join(path, name), os.path.join(target, name))
    cloudpickle_copy.remove(os.path.join(folder, "blobs"))


def replace_text(folder: str, old: str, new: str) -> None:
    """Replaces a text in the JSON files of a recording. It must not be in a bundle, which has lengths."""
    for path in Path(folder).glob("*.json"):
        path.write_text(path.read_text().replace(old, new))


def load(servers: Any, blobs: str, folder: str) -> None:
    """Loads a recording into empty servers and a blob directory that does not exist yet."""
    clock = Clock(read_json(os.path.join(folder, "about.json"))["made_ms"])
    if os.path.isdir(os.path.join(folder, "blobs")):
        shutil.copytree(os.path.join(folder, "blobs"), blobs, copy_function=shutil.copyfile)
        cloudpickle_copy.restore(blobs)
    load_store(servers.redis_port, read_json(os.path.join(folder, "store.json")), clock)
    load_broker(servers, read_json(os.path.join(folder, "broker.json")), clock)

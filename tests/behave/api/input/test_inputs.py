# SPDX-License-Identifier: Apache-2.0
"""Every kind with every source of input, on both sides of each size at which the input takes another code path.

The table is KINDS x (DIRECT and RESULTS, each with its sizes). One test is one source at one size, with a job for each
row of KINDS. Expected values come from hashlib, NumPy, Pillow or the input itself."""

import base64
import dataclasses
import functools
import hashlib
import io
import json
import random
import struct
import typing
import uuid
import zlib

import numpy
import pika
from PIL import Image
import pytest

from harness import kinds

KEY = {"Authorization": "Bearer secret"}
RAW = "application/octet-stream"
RECORD_MAX = 8192  # a larger result is a blob
INLINE_MAX = 64 << 10  # not the default, so that code which ignores the setting fails
LINE_MAX = INLINE_MAX // 3 * 4 + (64 << 10)  # the longest line of POST /jobs
HASH_MAX = 16 << 20
FIELD_MAX = 64  # a larger result has a Redis key of its own
BUNDLED_MAX = 15872  # a larger body needs a large bundle
DEFAULT_INLINE_MAX = 256 << 10  # also: the thread pool parses a larger document
JOIN_STEP = 1 << 20  # a gateway joins this much at a time
LARGE = JOIN_STEP + 1
PIXELS = Image.frombytes("L", (3, 2), bytes(range(10, 70, 10)))
PNG_MIN = 100  # the smallest size of PIXELS as a padded PNG
EXTRA = b"a file that was uploaded before\n"


# ---- inputs ------------------------------------------------------------------------------


@functools.cache
def data_of(size):
    """Returns `size` random bytes. From PNG_MIN on they are wrapped in a PNG as padding, so every kind can read
    them."""
    noise = random.Random(size).randbytes
    if size < PNG_MIN:
        return noise(size)
    file = io.BytesIO()
    PIXELS.save(file, "PNG")
    head, rest = file.getvalue()[:33], file.getvalue()[33:]
    chunk = b"paDd" + noise(size - len(head) - len(rest) - 12)
    return head + struct.pack(">I", len(chunk) - 4) + chunk + struct.pack(">I", zlib.crc32(chunk)) + rest


def operands(data):
    """Returns a row and a column of float64 with as many bytes as data, rounded up. Their product is exact."""
    side = max(1, -(-len(data) // 16))
    cells = numpy.frombuffer(data[-2 * side:].ljust(2 * side, b"\1"), numpy.uint8).astype(numpy.float64)
    return cells[:side].reshape(1, side), cells[side:].reshape(side, 1)


def npy(array):
    file = io.BytesIO()
    numpy.save(file, array)
    return file.getvalue()


def upload(fleet, data):
    answer = fleet.call("PUT", "/blobs", data=data)
    assert answer.status_code == 201, answer.text
    return answer.json()["id"]


# ---- outcomes ----------------------------------------------------------------------------


class Error(typing.NamedTuple):
    when: str  # "refused" at the submit, or the state of the job
    code: str
    detail: str


@dataclasses.dataclass
class Expected:
    """Compares equal to an Error whose detail contains these words."""
    when: str
    code: str
    words: str

    def __eq__(self, other):
        return isinstance(other, Error) and other[:2] == (self.when, self.code) and self.words in other.detail


def post(fleet, kind, params, **request):
    """Submits a job. Returns its id, or an Error."""
    answer = fleet.call("POST", f"/jobs/{kind}", params=params, headers=KEY | request.pop("headers", {}), **request)
    reply = answer.json()
    return reply["id"] if answer.status_code == 202 else Error("refused", reply["code"], reply["detail"])


def post_line(fleet, kind, params, **members):
    reply = fleet.call("POST", "/jobs", headers=KEY, json={"kind": kind, "params": params, **members}).json()
    return reply.get("id") or Error("refused", reply["error"]["code"], reply["error"]["detail"])


def outcome(fleet, job, read):
    """Waits for the job. Returns read(result), or an Error."""
    if isinstance(job, Error):
        return job
    record = fleet.wait_end(job)
    if record["state"] != "completed":
        return Error(record["state"], record["error"]["code"], record["error"]["detail"])
    return read(fleet.result(job, headers={"Accept": record["result"]["content_type"]}).content)


def summary(data):
    return len(data), hashlib.sha256(data).hexdigest()


# ---- sources: each returns the function that submits a job with this data as its input ----


def body(fleet, data):
    return functools.partial(post, fleet, data=data, headers={"Content-Type": RAW})


def form(fleet, data):
    return functools.partial(post, fleet, files={"input": ("input", data)})


def line(fleet, data):
    return functools.partial(post_line, fleet, base64=base64.b64encode(data).decode())


def blob(fleet, data):
    return functools.partial(post_line, fleet, blob=upload(fleet, data))


def json_operands(fleet, data):
    a, b = operands(data)
    return functools.partial(post, fleet, json={"A": a.tolist(), "B": b.tolist()})


def form_operands(fleet, data):
    return functools.partial(post, fleet, files=dict(zip("AB", map(npy, operands(data)))))


def line_operands(fleet, data):
    a, b = operands(data)
    return functools.partial(post_line, fleet, input={"A": a.tolist(), "B": b.tolist()})


def blob_operands(fleet, data):
    a, b = (upload(fleet, npy(operand)) for operand in operands(data))
    return functools.partial(post, fleet, json={"A": {"blob": a}, "B": {"blob": b}})


def raw_operands(source):
    """Wraps a source so that it sends the raw cells of both operands, and their shapes as parameters."""
    def prepare(fleet, data):
        a, b = operands(data)
        submit = source(fleet, a.tobytes() + b.tobytes())
        return lambda kind, params: submit(kind, params | {"m": 1, "k": a.size, "n": 1})
    return prepare


# ---- sources of results: each returns the ids of jobs and groups whose results are the data ----


def copies(fleet, pieces, **options):
    return [fleet.submit("command", piece, command="cat", **options) for piece in pieces]


def group_of(fleet, pieces, **options):
    group = fleet.call("POST", "/groups").json()["id"]
    copies(fleet, pieces, group=group, **options)
    fleet.call("POST", f"/groups/{group}/close")
    return group


def one_result(fleet, data, **options):
    return copies(fleet, [data], **options)


def many_results(fleet, data, **options):
    """Splits data into three results. For large data the middle one is a blob and the others are in records."""
    edge = min(len(data) // 3, RECORD_MAX)
    return copies(fleet, [data[:edge], data[edge:len(data) - edge], data[len(data) - edge:]], **options)


def a_group(fleet, data, **options):
    """Up to 256 KiB each result is in a record, so that only their sum decides how they are joined."""
    step = RECORD_MAX if len(data) < JOIN_STEP else 300_000
    return [group_of(fleet, [data[at:at + step] for at in range(0, len(data), step)], **options)]


@functools.cache
def empty_results(fleet):
    """Returns ids that stand for 999 empty results."""
    return [group_of(fleet, [b""] * 37)] * 27


def results_1000(fleet, data, **options):
    """1000 results are the most that Redis joins itself."""
    return empty_results(fleet) + copies(fleet, [data], **options)


def results_1001(fleet, data, **options):
    return empty_results(fleet) + copies(fleet, [data[:7], data[7:]], **options)


# ---- the table ---------------------------------------------------------------------------


class Source(typing.NamedTuple):
    prepare: typing.Callable
    sizes: list


def around(*thresholds):
    return [size + more for size in thresholds for more in (0, 1)]


SENT_SIZES = around(0, RECORD_MAX, BUNDLED_MAX, INLINE_MAX, DEFAULT_INLINE_MAX) + [LARGE]
RESULT_SIZES = around(0, FIELD_MAX, RECORD_MAX, INLINE_MAX, DEFAULT_INLINE_MAX) + [LARGE]
DIRECT = {
    "body": Source(body, SENT_SIZES),
    "form": Source(form, SENT_SIZES),
    "line": Source(line, SENT_SIZES),
    "blob": Source(blob, SENT_SIZES[1:] + around(HASH_MAX)),  # no blob is empty
}
RESULTS = {
    "one-result": Source(one_result, RESULT_SIZES + around(HASH_MAX)),
    "many-results": Source(many_results, RESULT_SIZES + [JOIN_STEP]),
    "group": Source(a_group, RESULT_SIZES),
    "1000-results": Source(results_1000, [0, RECORD_MAX]),
    "1001-results": Source(results_1001, [0, RECORD_MAX]),
}


class Kind(typing.NamedTuple):
    kind: str
    params: dict  # {program} and {extra} stand for the ids in the fixture `uploads`
    expect: typing.Callable  # (name of the source, data) -> what read returns, or an Expected error
    read: typing.Callable = summary
    sources: dict = {}  # overrides the sources of DIRECT
    size_max: int = HASH_MAX + 1  # larger inputs are left out, to save time


def no_results(kind, code):
    return Expected("refused", code, f"kind {kind} cannot take results as their input")


def rejected(source, code, detail):
    """A direct input is checked at the submit. Results are checked once they exist, so the job fails instead."""
    return Expected("failed" if source in RESULTS else "refused", code, detail)


def expect_hash(source, data):
    if len(data) > HASH_MAX:
        return rejected(source, "too-large", f"the limit is {HASH_MAX} bytes")
    return hashlib.sha512(data).digest()


def expect_image(source, data):
    if not data:
        return rejected(source, "bad-body", "the body is empty")
    if len(data) < PNG_MIN:
        return Expected("failed", "bad-body", "not an image")
    return numpy.asarray(PIXELS.transpose(Image.ROTATE_180)).tolist()


def expect_product(source, data):
    if source in RESULTS:
        return no_results("matrix", "bad-parameter")  # released behaviour: m, k and n are missing
    a, b = operands(data)
    if source == "line" and len(json.dumps({"A": a.tolist(), "B": b.tolist()})) > LINE_MAX:
        return LONG_LINE
    return (a @ b).tolist()


def expect_raw_product(source, data):
    if source == "form":
        return Expected("refused", "bad-body", "'input'")
    if source == "blob":
        return Expected("refused", "bad-body", "kind matrix take no blob")
    if source == "line" and len(data) * 4 // 3 > LINE_MAX:
        return LONG_LINE
    if source in DIRECT and len(data) > INLINE_MAX:
        return Expected("refused", "too-large", f"at most {INLINE_MAX}")
    return expect_product(source, data)


def expect_spin(source, data):
    if source in RESULTS:
        return no_results("spin", "bad-body")
    if source == "blob":
        return Expected("refused", "bad-body", "kind spin take no blob")
    if data or source == "form":
        return Expected("refused", "bad-body", "kind spin take no body")
    return {"seconds", "iterations"}


def expect_no_input(source, data):
    if data or source in RESULTS:
        return Expected("refused", "bad-body", "the command hello takes no input")
    return summary(b"hello\n")


def read_product(result):
    return numpy.load(io.BytesIO(result)).tolist()


LONG_LINE = Expected("refused", "too-large", "upload a large input with PUT /blobs")
SCRIPT = b"""echo sent; if [ -d "$1" ]; then cat "$1"/*; else cat "$1"; fi\n"""  # a form arrives as a folder
KINDS = {
    "hash": Kind("hash", {"iterations": 1}, expect_hash, bytes),
    "image": Kind("image", {"ops": "rotate:180"}, expect_image,
                  lambda result: numpy.asarray(Image.open(io.BytesIO(result))).tolist(), size_max=LARGE),
    "matrix": Kind("matrix", {}, expect_product, read_product, size_max=LARGE,
                   sources={"body": json_operands, "form": form_operands, "line": line_operands,
                            "blob": blob_operands}),
    "matrix of raw cells": Kind("matrix", {}, expect_raw_product, read_product, size_max=LARGE,
                                sources={name: raw_operands(source.prepare) for name, source in DIRECT.items()}),
    "spin": Kind("spin", {"seconds": 0}, expect_spin, lambda result: set(json.loads(result))),
    "command": Kind("command", {"command": "cat"}, lambda _, data: summary(data), size_max=LARGE),
    "command without input": Kind("command", {"command": "hello"}, expect_no_input),
    "run": Kind("run", {"arg": ["find", "{in}", "-type", "f", "-exec", "cat", "{}", "+"]},
                lambda _, data: summary(data), size_max=LARGE),
    "run with a program": Kind("run", {"program": "{program}", "arg": ["sh", "show.sh", "{in}"]},
                               lambda _, data: summary(b"sent\n" + data), size_max=LARGE),
    "run with a program and a file": Kind(
        "run", {"program": "{program}", "blob": "{extra}/extra", "arg": ["sh", "show.sh", "{in}"]},
        lambda _, data: summary(b"sent\n" + EXTRA + data), size_max=LARGE),
}


# ---- the tests ---------------------------------------------------------------------------


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("inputs")
    commands, environments, keys = folder / "commands.json", folder / "environments.json", folder / "keys"
    commands.write_text(json.dumps({"cat": {"argv": ["/bin/cat"]},
                                    "hello": {"argv": ["/bin/echo", "hello"], "input": "none"}}))
    environments.write_text(json.dumps({"sh": {"interpreter": "/bin/sh"}}))
    keys.write_text("ann:" + hashlib.sha256(b"secret").hexdigest())
    fleet = make_standing_fleet(standing_servers, MILLRACE_INLINE_MAX=INLINE_MAX, MILLRACE_COMMANDS_FILE=commands,
                                MILLRACE_ENVIRONMENTS_FILE=environments, MILLRACE_PROGRAM_KEY_FILE=keys)
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_SLOTS=2)
    fleet.await_bundles()
    return fleet


@pytest.fixture(scope="module")
def uploads(fleet):
    program = fleet.call("PUT", "/programs?name=show.sh", headers=KEY, data=SCRIPT).json()["id"]
    return {"program": program, "extra": upload(fleet, EXTRA)}


def params_of(row, uploads):
    return {name: value.format(**uploads) if isinstance(value, str) else value for name, value in row.params.items()}


def rows_for(size):
    return {name: row for name, row in KINDS.items() if size <= row.size_max}


def cases(sources):
    return [(name, size) for name, source in sources.items() for size in source.sizes]


def assert_outcomes(fleet, jobs, source, data):
    def expected(row):
        is_long = source == "line" and not row.sources and len(data) * 4 // 3 > LINE_MAX
        return LONG_LINE if is_long else row.expect(source, data)
    got = {name: outcome(fleet, job, KINDS[name].read) for name, job in jobs.items()}
    wrong = [f"{name}: {got[name]}, not {right}" for name in jobs if (right := expected(KINDS[name])) != got[name]]
    assert not wrong, "\n".join(wrong)


def test_the_table_has_every_kind():
    assert {row.kind for row in KINDS.values()} == set(kinds())


@pytest.mark.not_core
@pytest.mark.parametrize(("source", "size"), cases(DIRECT))
def test_every_kind_with_input_from_the_client(fleet, uploads, source, size):
    data, jobs = data_of(size), {}
    usual = DIRECT[source].prepare(fleet, data)
    for name, row in rows_for(size).items():
        submit = row.sources[source](fleet, data) if row.sources else usual
        jobs[name] = submit(row.kind, params_of(row, uploads))
    assert_outcomes(fleet, jobs, source, data)


@pytest.mark.not_core
@pytest.mark.parametrize(("source", "size"), cases(RESULTS))
def test_every_kind_with_results_as_input(fleet, uploads, source, size):
    """First with jobs that must wait for the results, then with jobs that are submitted when the results exist."""
    data = data_of(size)
    gate = fleet.submit("spin", seconds=0, delay=3600)
    others = ",".join(RESULTS[source].prepare(fleet, data, after=gate, after_any=1))

    def submit_all():
        return {name: post(fleet, row.kind, params_of(row, uploads) | {"result_of": others})
                for name, row in rows_for(size).items()}
    waiting = submit_all()
    assert fleet.call("DELETE", f"/jobs/{gate}").status_code == 202
    assert_outcomes(fleet, waiting, source, data)
    assert_outcomes(fleet, submit_all(), source, data)


@pytest.mark.parametrize("side", [31, 32, 93, 94])
def test_a_product_can_be_the_standard_input_of_a_program(fleet, side):
    """A product's size is known in advance. Up to 8 KiB it is computed in a bundle. If it exceeds the inline limit by a
    page or more, the executor writes it into a blob."""
    column = numpy.arange(side, dtype=numpy.float64).reshape(side, 1)
    product = fleet.submit_matrix(column, column.T)
    job = post(fleet, "run", {"arg": "cat", "result_of": product})
    assert outcome(fleet, job, read_product) == (column @ column.T).tolist()


def test_a_tiled_product_cannot_be_an_input(fleet):
    product = post(fleet, "matrix", {"tile_m": 1, "tile_n": 1}, json={"A": [[1], [2]], "B": [[3]]})
    job = post(fleet, "run", {"arg": "cat", "result_of": product})
    assert outcome(fleet, job, bytes) == Expected("failed", "after-failed", f"{product}, which has its result in tiles")


@pytest.mark.parametrize("source", DIRECT)
@pytest.mark.parametrize("size", [1, INLINE_MAX + 1])
def test_result_of_cannot_be_combined_with_a_direct_input(fleet, uploads, source, size):
    params = params_of(KINDS["run with a program"], uploads) | {"result_of": fleet.submit_hash(b"x")}
    job = DIRECT[source].prepare(fleet, data_of(size))("run", params)
    assert job == Expected("refused", "bad-body", "with result_of the job has its input")


def test_result_of_uses_the_file_name_input_and_one_of_the_16_blobs(fleet, uploads):
    def submit(names):
        files = [f"{uploads['extra']}/{name}" for name in names]
        return post(fleet, "run", {"arg": ["sh", "-c", "cat {in}/*"], "result_of": first, "blob": files})
    first, = one_result(fleet, data_of(RECORD_MAX + 1))
    assert submit(["input"]) == Expected("refused", "bad-parameter", "two input files are called 'input'")
    assert submit(range(16)) == Expected("refused", "bad-parameter", "at most 16 blobs")
    assert outcome(fleet, submit(range(15)), summary) == summary(EXTRA * 15 + data_of(RECORD_MAX + 1))


def publish(fleet, queue, **headers):
    """Publishes a job that copies its input, as a foreign producer would. Returns its id."""
    job = str(uuid.uuid4())
    headers["params"] = json.dumps({"env": "sh", "arg": ["cat"]})
    with fleet.servers.amqp() as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.basic_publish("", queue, b"", pika.BasicProperties(message_id=job, type="run", headers=headers))
    fleet.wait_state(job, "pending", "in-progress", "completed", "failed")
    return job


def test_a_worker_reads_a_result_as_a_gateway_of_0_2_0_passes_it(fleet):
    data = data_of(RECORD_MAX + 1)
    job = publish(fleet, "millrace.run", input=json.dumps({"blobs": [upload(fleet, data)], "size": len(data)}))
    assert outcome(fleet, job, summary) == summary(data)


def test_unreadable_references_fail_only_their_own_job(fleet):
    first, = one_result(fleet, data_of(RECORD_MAX + 1))
    job = publish(fleet, "millrace.due", input="[", after=first, result_of=first)
    assert outcome(fleet, job, bytes) == Expected("failed", "undecodable", "the header input is no JSON")

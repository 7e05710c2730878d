# SPDX-License-Identifier: Apache-2.0
"""The kind command: listed programs, from the request to their result, and what is left of them afterwards: nothing."""

import io
import json
import os
import platform
import signal
import socket
import subprocess
import tarfile

import pytest
from PIL import Image

from harness import REPOSITORY, events_of, eventually, refused, seconds_to_start
from command_jobs import ENDURES, expect_nothing_left, failed, family, is_alive, output, pids_of, run, script

EXAMPLE = os.path.join(REPOSITORY, "examples", "process")


COMMANDS = {}  # what the fleet of this file runs; each test has its own listed above it


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    """Runs the COMMANDS; its .runs are the private folders that exist."""
    folder = tmp_path_factory.mktemp("commands")
    scratch = folder / "scratch"
    scratch.mkdir()
    path = folder / "commands.json"
    path.write_text(json.dumps(COMMANDS))
    fleet = make_standing_fleet(standing_servers, MILLRACE_COMMANDS_FILE=path, MILLRACE_BACKOFF_BASE_SECONDS=1,
                                TMPDIR=scratch)
    fleet.runs = lambda: sorted(name for name in os.listdir(scratch) if name.startswith("millrace-run-"))
    fleet.scratch = scratch
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="command")
    return fleet


# ---- what it is for --------------------------------------------------------------------------


def picture(form, size=(60, 40)):
    file = io.BytesIO()
    Image.linear_gradient("L").resize(size).convert("RGB").save(file, form)
    return file.getvalue()


with open(os.path.join(EXAMPLE, "commands.json"), encoding="utf-8") as _file:
    COMMANDS["process"] = json.load(_file)["process"]
COMMANDS["process"]["argv"][1] = os.path.join(EXAMPLE, "process.py")


def test_a_script_that_knows_nothing_of_us_processes_images(fleet):
    for form, name, media in (("PNG", "leaf.png", "image/png"), ("JPEG", "ein Blatt.JPG", "image/jpeg")):
        answer = output(fleet, "process", picture(form), name=name)
        assert answer.headers["Content-Type"] == media
        image = Image.open(io.BytesIO(answer.content))
        assert image.format == form and image.width > 30 and image.height > 30
    record = failed(fleet, "process", "command-failed", "exited with status 1", "cannot identify image file",
                    data=b"no image", name="broken.png")
    assert record["attempt"] == 1
    failed(fleet, "process", "command-failed", "cannot identify image file", data=b"", name="empty.png")
    eventually(lambda: fleet.runs() == [])


COMMANDS["sort"] = {"argv": ["/usr/bin/sort"], "type": "text/plain"}


def test_input_and_output_travel_by_stdin_and_stdout(fleet):
    answer = output(fleet, "sort", b"b\na\n")
    assert answer.content == b"a\nb\n" and answer.headers["Content-Type"] == "text/plain"
    large = b"".join(b"%07d\n" % i for i in range(1_000_000, 0, -1))
    assert output(fleet, "sort", large).content == b"".join(sorted(large.splitlines(True)))
    assert output(fleet, "sort", b"").content == b""
    eventually(lambda: fleet.runs() == [])


COMMANDS |= {
    "file": script("import sys; open(sys.argv[2], 'wb').write(sys.argv[1].encode() + open(sys.argv[1], 'rb').read())",
                   more=["{in}", "{out}"], input="file", output="file"),
    "named": script("import sys; open(sys.argv[1] + '.csv', 'w').write('1,2')", more=["{out}"], input="none", output="file"),
    "magic": script("import sys; sys.stdout.buffer.write(bytes.fromhex('89504e470d0a1a0a') + b'x')", input="none")}


def test_a_file_has_the_clients_name_and_the_result_a_type(fleet):
    answer = output(fleet, "file", b"data", name="größe 1.txt")
    assert answer.content.endswith("/in/größe 1.txtdata".encode())
    assert answer.headers["Content-Type"] == "application/octet-stream"
    assert output(fleet, "file", b"data").content.endswith(b"/in/inputdata")
    assert output(fleet, "named", b"").headers["Content-Type"] == "text/csv"
    assert output(fleet, "magic", b"").headers["Content-Type"] == "image/png"
    refused(fleet.call("POST", "/jobs/command?command=magic", data=b"x"), 400, "bad-body", "takes no input")


COMMANDS["words"] = {"argv": ["/bin/cat"], "type": "text/plain; charset=utf-8"}


def test_parameters_of_a_type_do_not_matter_to_accept(fleet):
    job = run(fleet, "words", "größe".encode())["id"]
    for accept in "text/plain", "Text/Plain;charset=utf-8", "text/plain; charset=iso-8859-1", "text/*":
        assert fleet.result(job, headers={"Accept": accept}).headers["Content-Type"] == "text/plain; charset=utf-8"
    for accept in "text/csv", "text/plain;q=0", "text/plai":
        refused(fleet.call("GET", f"/jobs/{job}/result", headers={"Accept": accept}), 406, "not-acceptable")


COMMANDS["several"] = script(
    "import os, sys; o = sys.argv[1]; os.makedirs(o + '/d/e'); n = 'b' * 150;"
    "open(o + '/z', 'w').write('last'); open(o + '/d/e/' + n, 'w').write('deep'); open(o + '/ä', 'w')",
    more=["{out}"], input="none", output="directory", type="text/plain")


def test_several_outputs_are_a_tar_that_depends_on_nothing_else(fleet):
    answers = [output(fleet, "several", b"") for _ in range(2)]
    assert answers[0].content == answers[1].content
    assert answers[0].headers["Content-Type"] == "text/plain"  # the operator knows better
    with tarfile.open(fileobj=io.BytesIO(answers[0].content)) as tar:
        assert tar.getnames() == ["d/e/" + "b" * 150, "z", "ä"]
        assert tar.extractfile("z").read() == b"last"
        assert {(m.mtime, m.uid, m.gid, m.mode) for m in tar} == {(0, 0, 0, 0o644)}


COMMANDS["names"] = script(
    "import os, sys\no = os.fsencode(sys.argv[1])\n"
    "for size in 0, 1, 511, 512, 513, 300000: open(o + b'/size-%d' % size, 'wb').write(b'x' * size)\n"
    "for size in 98, 99, 100, 101, 255: open(o + b'/' + b'n' * size, 'wb').write(b'%d' % size)\n"
    "d = o + b'/' + b'/'.join([b'd' * 200] * 4); os.makedirs(d); open(d + b'/\\xff\\n', 'wb').write(b'deep')",
    more=["{out}"], input="none", output="directory")


def test_names_and_sizes_of_any_length_come_out_of_the_tar(fleet):
    """Around the edges of its fields (100 bytes of a name) and its blocks (512 bytes)."""
    content = output(fleet, "names", b"").content
    with tarfile.open(fileobj=io.BytesIO(content), errors="surrogateescape") as tar:
        found = {m.name: tar.extractfile(m).read() for m in tar}
    expected = {f"size-{size}": b"x" * size for size in (0, 1, 511, 512, 513, 300000)}
    expected |= {"n" * size: b"%d" % size for size in (98, 99, 100, 101, 255)}
    expected["/".join(["d" * 200] * 4) + "/\udcff\n"] = b"deep"
    assert found == expected
    listed = subprocess.run(["tar", "-tf", "-"], input=content, check=True, capture_output=True)
    assert not listed.stderr and len(listed.stdout.splitlines()) == len(expected)


NO_PLAIN_FILES = [
    ("pass", "left no file"),
    ("import os; os.symlink('/etc/hostname', o + '/link')", "link is neither a file nor a folder"),
    ("import os; os.mkfifo(o + '/pipe')", "pipe is neither"),
    ("import os, shutil; shutil.rmtree(o); os.symlink('/etc', o)", "the output folder"),
    ("import os\nfor _ in range(50): o += '/d'; os.mkdir(o)", "too deep"),
]
for _i, (_text, _) in enumerate(NO_PLAIN_FILES):
    COMMANDS[f"no-plain-files-{_i}"] = script("import sys; o = sys.argv[1]\n" + _text, more=["{out}"], input="none",
                                              output="directory")


@pytest.mark.parametrize("i", range(len(NO_PLAIN_FILES)))
def test_an_output_folder_without_plain_files_fails_for_good(fleet, i):
    assert failed(fleet, f"no-plain-files-{i}", "command-failed", NO_PLAIN_FILES[i][1], data=b"")["attempt"] == 1
    eventually(lambda: fleet.runs() == [])


# ---- how it ends -------------------------------------------------------------------------------


COMMANDS |= {
    "exit": script("import sys; sys.stderr.write('line 1\\nGröße \\xff\\x01\\n'); sys.exit(int(sys.argv[1]))",
                   more=["{status}"], retry=[75], parameters={"status": {"pattern": "[0-9]+"}}),
    "signal": script("import os, signal; os.kill(os.getpid(), signal.SIGSEGV)", retry=[75]),
    "again": script("import os; os.kill(os.getpid(), 9)", retry=[137])}


def test_exit_codes_decide_whether_it_runs_again(fleet):
    assert failed(fleet, "exit", "command-failed", "exit exited with status 3: line 1 | Größe ÿ?", status=3)["attempt"] == 1
    assert failed(fleet, "exit", "command-again", "status 75", status=75, attempts=2)["attempt"] == 2
    assert run(fleet, "exit", status=0)["state"] == "completed"
    assert failed(fleet, "signal", "command-failed", "signal 11 (SIGSEGV)")["attempt"] == 1
    assert failed(fleet, "again", "command-again", "signal 9 (SIGKILL)", attempts=2)["attempt"] == 2


COMMANDS["talks"] = script("import sys; print('p' * 5000 + 'q' * 900 + 'end'); sys.exit(1)", output="file", more=["{out}"])


def test_the_detail_has_the_last_that_was_said(fleet):
    detail = failed(fleet, "talks", "command-failed")["error"]["detail"]
    assert detail.endswith(": " + "p" * 120 + "q" * 900 + "end")  # 1 KiB with the line's end


PLACE = {"place": {"pattern": "/.*"}}  # a folder that the job names


COMMANDS["leaves"] = family("{place}", "sys.stdout.write('done')", parameters=PLACE)


def test_what_stays_behind_is_killed_when_the_program_ends(fleet, tmp_path):
    assert output(fleet, "leaves", place=tmp_path).content == b"done"
    expect_nothing_left(fleet, pids_of(tmp_path))


COMMANDS["limited"] = family("{place}", "print('it hangs', file=sys.stderr, flush=True)\n" + ENDURES, parameters=PLACE,
                             timeout_s=15)


def test_its_time_limit_ends_the_whole_tree(fleet, tmp_path):
    failed(fleet, "limited", "timeout", "15 s", "it hangs", place=tmp_path, attempts=1)
    expect_nothing_left(fleet, pids_of(tmp_path))


COMMANDS["family"] = family("{place}", parameters=PLACE)


def test_the_jobs_time_limit_ends_the_whole_tree(fleet, tmp_path):
    job = fleet.submit("command", b"x", command="family", place=tmp_path, timeout=seconds_to_start(), attempts=1)
    pids = pids_of(tmp_path)
    assert len(fleet.runs()) == 1 and all(is_alive(pid) for pid in pids)
    assert fleet.wait_end(job)["error"]["code"] == "timeout"
    expect_nothing_left(fleet, pids)


def test_a_cancel_ends_the_whole_tree(fleet, tmp_path):
    job = fleet.submit("command", b"x", command="family", place=tmp_path)
    pids = pids_of(tmp_path)
    assert fleet.call("DELETE", f"/jobs/{job}").status_code == 202
    expect_nothing_left(fleet, pids)


HANDS_ON = """
import array, socket, sys
with socket.socket(socket.AF_UNIX) as s:
    s.connect(sys.argv[1])
    s.sendmsg([b"x"], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", [1, 2]))])
sys.stdout.write("done")
"""
COMMANDS["hands-on"] = script(HANDS_ON, more=["{place}/socket"], parameters=PLACE, network=True)


def test_who_was_handed_its_output_keeps_no_job_waiting(fleet, tmp_path):
    with socket.socket(socket.AF_UNIX) as server:
        server.bind(str(tmp_path / "socket"))
        server.listen()
        job = fleet.submit("command", b"x", command="hands-on", place=tmp_path)
        holder, _ = server.accept()
        _, fds, _, _ = socket.recv_fds(holder, 1, 2)
        assert fleet.wait_end(job)["state"] == "completed" and fleet.result(job).content == b"done"
        for fd in fds:
            os.close(fd)
        holder.close()


COMMANDS["litter"] = script("""
import os, socket
os.mkdir("shut"); open("shut/file", "w"); os.chmod("shut/file", 0); os.chmod("shut", 0)
os.symlink("/etc", "link"); os.mkfifo("pipe"); os.mkdir("+0")
for _ in range(3000): os.mkdir("deep"); os.chdir("deep")
open("bottom", "w")
""")


def test_a_folder_goes_whatever_is_in_it(fleet):
    assert run(fleet, "litter")["state"] == "completed"
    eventually(lambda: fleet.runs() == [])
    assert os.path.exists("/etc/passwd")


# ---- what it cannot do ---------------------------------------------------------------------------

CONNECT = """
import errno, socket
for family in (socket.AF_INET, socket.AF_INET6, socket.AF_UNIX, socket.AF_NETLINK, socket.AF_PACKET):
    try: socket.socket(family, socket.SOCK_RAW if family == socket.AF_PACKET else socket.SOCK_STREAM); print("open")
    except OSError as error: print(errno.errorcode[error.errno])
socket.socketpair()
"""
CALL = script("import socket, sys; s = socket.create_connection(('127.0.0.1', int(sys.argv[1]))); print(s.recv(9))",
              more=["{port}"], parameters={"port": {"pattern": "[0-9]+"}})
COMMANDS |= {"families": script(CONNECT), "without": CALL, "with": {**CALL, "network": True}}


def test_there_is_no_network_unless_it_is_listed(fleet):
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        failed(fleet, "without", "command-failed", "Permission denied", port=port)
        job = fleet.submit("command", b"x", command="with", port=port)
        client, _ = server.accept()
        client.sendall(b"hello")
        client.close()
    assert fleet.wait_end(job)["state"] == "completed" and fleet.result(job).content == b"b'hello'\n"
    assert output(fleet, "families").content == b"EACCES\n" * 5


PAIRS = """
import errno, socket, sys
for kind in (socket.SOCK_STREAM, socket.SOCK_SEQPACKET, socket.SOCK_DGRAM, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK,
             socket.SOCK_RAW):
    try:
        pair = socket.socketpair(socket.AF_UNIX, kind)
        print(pair[0].sendto(b"x", sys.argv[1]))
    except OSError as error: print(errno.errorcode[error.errno])
"""
COMMANDS["pairs"] = script(PAIRS, more=["{place}/socket"], parameters=PLACE)


def test_no_pair_of_sockets_reaches_a_daemon(fleet, tmp_path):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as daemon:
        daemon.bind(str(tmp_path / "socket"))
        daemon.setblocking(False)
        assert output(fleet, "pairs", place=tmp_path).text.split() == ["EISCONN", "1", "EACCES", "EACCES", "EACCES"]
        with pytest.raises(BlockingIOError):
            daemon.recv(1)


COMMANDS["around"] = script("""
import ctypes, errno, os
libc = ctypes.CDLL(None, use_errno=True)
def call(*arguments):
    return errno.errorcode[ctypes.get_errno()] if libc.syscall(*arguments) < 0 else "done"
print(call(425, 8, 0), call(101, 0, 0, 0, 0), call(272, 0x10000000), call(62, -1, 0), call(56, 0x40000011, 0, 0, 0, 0))
print(open("/proc/self/status").read())
""")


@pytest.mark.skipif(platform.machine() != "x86_64", reason="the numbers of the calls are those of x86-64")
def test_the_filter_has_no_way_around(fleet):
    lines = output(fleet, "around").text.split("\n")
    assert lines[0] == "EPERM EPERM EPERM EPERM EPERM"  # io_uring, ptrace, unshare, kill(-1), clone(CLONE_NEWNET)
    assert "NoNewPrivs:\t1" in lines and "Seccomp:\t2" in lines


REACH = """
import ctypes, errno, fcntl, os, resource, signal
libc = ctypes.CDLL(None, use_errno=True)
def attempt(call, *arguments):
    try: call(*arguments); return "done"
    except OSError as error: return errno.errorcode[error.errno]
def raw(*arguments):
    return errno.errorcode[ctypes.get_errno()] if libc.syscall(*arguments) < 0 else "done"
def parent(pid):
    with open(f"/proc/{pid}/stat") as file: return int(file.read().rsplit(")", 1)[1].split()[1])
guard = os.getppid()
for who in (guard, parent(guard), parent(parent(guard))):  # guard, executor, worker
    info = ctypes.create_string_buffer(128)
    ctypes.cast(info, ctypes.POINTER(ctypes.c_int))[2] = -1  # SI_QUEUE
    folder = os.open(f"/proc/{who}", os.O_DIRECTORY)
    print(attempt(os.kill, who, signal.SIGSTOP), attempt(os.kill, -who, signal.SIGKILL), raw(200, who, 9),
          raw(234, who, who, 9), raw(234, -1, who, 9), raw(129, who, 9, info), raw(297, who, who, 9, info),
          attempt(signal.pidfd_send_signal, folder, 9), attempt(resource.prlimit, who, resource.RLIMIT_NOFILE, (0, 0)))
    os.close(folder)
    reader, writer = os.pipe()
    fcntl.fcntl(reader, fcntl.F_SETOWN, who)
    print(attempt(fcntl.fcntl, reader, 10, 9))
    fcntl.fcntl(reader, fcntl.F_SETFL, fcntl.fcntl(reader, fcntl.F_GETFL) | os.O_ASYNC)
    os.write(writer, b"x")  # SIGIO: nobody minds
child = os.fork()
if child == 0: signal.pause()
os.kill(child, signal.SIGTERM)
print(os.WTERMSIG(os.waitpid(child, 0)[1]), attempt(signal.raise_signal, signal.SIGURG), attempt(os.killpg, 0, 0),
      attempt(resource.prlimit, 0, resource.RLIMIT_NOFILE))
"""
COMMANDS["reach"] = script(REACH)


@pytest.mark.skipif(platform.machine() != "x86_64", reason="the numbers of the calls are those of x86-64")
def test_it_cannot_touch_who_sees_to_its_end(fleet):
    worker, = fleet.workers
    said = len(worker.log())
    job = fleet.submit("command", b"x", command="reach")
    record = fleet.wait_end(job)
    assert record["state"] == "completed" and record["losses"] == 0, record
    lines = fleet.result(job).text.splitlines()
    assert lines == [" ".join(["EPERM"] * 9), "EPERM"] * 3 + ["15 done done done"]
    assert worker.is_alive() and not events_of(worker.log()[said:], "executor-died")


COMMANDS["steps"] = script("""
import os, sys, time
os.write(3, b"hello\\nprogress 0.2\\nprogr")
os.write(3, b"ess 0.4\\nprogress 7\\n")
os.close(3)
time.sleep(60)
""", input="none")


def test_a_line_on_descriptor_3_moves_the_progress(fleet):
    job = fleet.submit("command", b"", command="steps")
    eventually(lambda: fleet.job(job)["progress"] == 0.4)
    fleet.call("DELETE", f"/jobs/{job}")
    fleet.wait_end(job)


TELLS = """
import json, os, signal
fds = sorted(int(name) for name in os.listdir("/proc/self/fd"))
print(json.dumps({"env": dict(os.environ), "fds": [fd for fd in fds if os.path.exists(f"/proc/self/fd/{fd}")],
                  "cwd": os.getcwd(), "mode": oct(os.stat(".").st_mode & 0o777), "umask": oct(os.umask(0)),
                  "stdin": os.readlink("/proc/self/fd/0"), "session": os.getsid(0) == os.getpid(),
                  "ignored": [line for line in open("/proc/self/status") if line.startswith(("SigIgn", "SigBlk"))]}))
"""
COMMANDS |= {"tells": script(TELLS, environment={"MODE": "a b=c"}, input="none"),
             "path": script("import os; print(os.environ['PATH'])", environment={"PATH": "/bin"})}


def test_its_environment_is_what_is_listed(fleet):
    got = json.loads(output(fleet, "tells", b"").text)
    home = got["env"]["HOME"]
    # Python adds LC_CTYPE to its own environment where LANG is C
    assert {**got["env"], "LANG": "", "LC_CTYPE": ""} == {
        "PATH": os.environ["PATH"], "LANG": "", "LC_CTYPE": "", "HOME": home, "TMPDIR": home + "/tmp", "MODE": "a b=c",
        "MILLRACE_STATE": home + "/.state",
        "OMP_NUM_THREADS": "1", "OPENBLAS_NUM_THREADS": "1", "MKL_NUM_THREADS": "1"}
    assert got["cwd"] == home and home.startswith(str(fleet.scratch) + "/millrace-run-") and got["mode"] == "0o700"
    assert got["fds"] == [0, 1, 2, 3] and got["stdin"] == "/dev/null" and got["session"] and got["umask"] == "0o77"
    own = sum(1 << (number - 1) for number in (signal.SIGPIPE, signal.SIGXFSZ, 32, 33))  # of Python, and of the C library
    assert [int(line.split()[1], 16) & ~own for line in got["ignored"]] == [0, 0]
    assert output(fleet, "path").content == b"/bin\n"


COMMANDS["long-names"] = script("""
import os, sys
os.chdir(sys.argv[1])
for _ in range(15): os.mkdir("d" * 250); os.chdir("d" * 250)
for i in range(5000): open(f"{i:0200}", "w")
""", more=["{out}"], output="directory")


def test_names_in_its_output_have_a_limit(fleet):
    failed(fleet, "long-names", "command-failed", "names in the output folder have more than 16777216 bytes")
    eventually(lambda: fleet.runs() == [])


COMMANDS["takes"] = script("import sys; x = bytearray(int(sys.argv[1]) << 20); print(len(x) >> 20)", more=["{mib}"],
                           memory_mib=200, parameters={"mib": {"pattern": "[0-9]+"}})


def test_its_memory_has_a_limit(fleet):
    assert output(fleet, "takes", mib=100).content == b"100\n"
    failed(fleet, "takes", "command-failed", "MemoryError", mib=300)


# ---- what a client may say ---------------------------------------------------------------------------


COMMANDS["arguments"] = script("import json, sys; print(json.dumps(sys.argv[1:]))", more=["--text={text}", "{{{text}}}"],
                               parameters={"text": {"pattern": ".*", "default": "none given"}})


def test_a_value_stays_one_argument_whatever_is_in_it(fleet, tmp_path):
    marker = tmp_path / "marker"
    for text in (f"$(touch {marker})", f"; touch {marker}", f"`touch {marker}`", "a b\"'*?", "-rf", "", "größe"):
        assert json.loads(output(fleet, "arguments", text=text).text) == [f"--text={text}", f"{{{text}}}"]
    assert json.loads(output(fleet, "arguments").text)[0] == "--text=none given"
    assert not marker.exists()


for _name, _words in {"quoted": ["/bin/sh", "-c", "printf '[%s]' {text}"],
                      "options": ["/bin/sh", "-c", "printf '[%s]' {text:code}"],
                      "string": ["/usr/bin/python3", "-c", "print(end='[{text}]')"],
                      "number": ["/usr/bin/python3", "-c", "print({text})"],
                      "replace": ["/bin/sed", "s/x/{text}/"],
                      "locked": ["/usr/bin/flock", "lock", "-c", "printf '[%s]' {text}"]}.items():
    COMMANDS[_name] = {"argv": _words, "parameters": {"text": {"pattern": ".*"}}}


def test_a_value_in_program_text_is_quoted_or_refused_unless_it_is_listed_as_code(fleet):
    text = "$(echo ran); ' + str(1) + '"
    for command in "quoted", "string":
        assert output(fleet, command, text=text).text == f"[{text}]"
    for command in "number", "locked":
        answer = fleet.call("POST", "/jobs/command", params={"command": command, "text": text}, data=b"x")
        refused(answer, 400, "bad-parameter", "{text:code}")
    for command, text in ("replace", "R&D"), ("locked", "a b"):
        answer = fleet.call("POST", "/jobs/command", params={"command": command, "text": text}, data=b"x")
        refused(answer, 400, "bad-parameter", "{text:code}")
    assert output(fleet, "locked", text="plain").text == "[plain]"
    assert output(fleet, "options", text="-a -b").text == "[-a][-b]"


COMMANDS["c"] = {"argv": ["/bin/echo", "{size}", "{mode}"],
                 "parameters": {"size": {"pattern": "[0-9]{1,4}"}, "mode": {"pattern": "a|b", "default": "a"}}}


def test_values_that_do_not_match_are_refused_at_the_gateway(fleet):
    def post(**params):
        return fleet.call("POST", "/jobs/command", params={"command": "c", **params}, data=b"x")

    for size in ("$(id)", "; rm -rf /", "-1", "12345", "1 2", "", "1|2"):
        refused(post(size=size), 400, "bad-parameter", "size of the command c must match [0-9]{1,4}")
    refused(post(size="1\n2"), 400, "bad-parameter", "control characters")
    for mode in ("ab", "xa", "bx", ""):
        refused(post(size=1, mode=mode), 400, "bad-parameter", "mode of the command c must match a|b")
    refused(post(), 400, "bad-parameter", "size is missing")
    refused(post(size=1, other=2), 400, "bad-parameter", "has no parameter 'other'")
    refused(post(size=1, command="d"), 400, "bad-parameter", "there is no command 'd'")
    refused(fleet.call("POST", "/jobs/command", data=b"x"), 400, "bad-parameter", "command is missing")
    for name in ("../x", "/etc/passwd", "..", ".", "a/b", "-x"):
        refused(post(size=1, name=name), 400, "bad-parameter", "name must be that of a file")
    assert post(size=1).status_code == 202

# SPDX-License-Identifier: Apache-2.0
"""One round of the load: a worker joins, 2,000 mixed jobs with ten new programs run, and the worker leaves.

Names, labels, hosts, inputs and error texts differ in each round, so that whatever is kept for each of them shows.
"""

import hashlib
import http.server
import io
import os
import shutil
import sys
import threading
import venv
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from PIL import Image

from aged.aged_fleet import PROGRAM_BYTES, AgedFleet
from rig import REPOSITORY, Failed, Process
from shared_fleet import PATIENCE_SECONDS, URL

sys.path.insert(0, os.path.join(REPOSITORY, "clients", "python"))

from millrace import Client, MillraceError  # noqa: E402

JOBS = 2000
DEPARTURES = "stop", "kill", "stop", "drain", "stop"
# Each line sends a folder in which job.sh prints a new text, and must print that text itself.
PROGRAMS = (
    "millrace sweep --name $name --array 1-20 --with job.sh -- sh job.sh",
    "millrace sweep --name $name --detach --with job.sh -- sh -c 'sh job.sh; seq {1}' ::: 5000 90000\n"
    "millrace wait $name; millrace results $name",
    "millrace sweep --name $name --with job.sh -- sh -c 'sh job.sh >&2; exit {1}' ::: 1 2 || millrace logs $name",
    "millrace sweep --name $name --with job.sh --go-without -- sh -c 'sh fix.sh {1}' ::: 1 2 || cp job.sh fix.sh\n"
    "millrace retry $name --with fix.sh; millrace results --wait $name",
    "millrace sweep --collect out --with job.sh -- sh -c 'sh job.sh > $0-{1}' $name ::: 1 2 3; cat out/*",
    "mkdir in; seq 10 | split -l 1 - in/; millrace map --with job.sh in out -- sh job.sh; cat out/aa*",
    f"head -c {PROGRAM_BYTES} /dev/urandom > data; millrace sweep --with . -- sh job.sh ::: 1 2 3 4 5 6",
    "millrace schedule new --name $name --cron '0 0 29 2 *' --with job.sh -- sh job.sh\n"
    "millrace result --wait $(millrace schedule run $name); millrace schedule rm $name",
)
SHORT_PROGRAMS = ("millrace run --with job.sh -- sh job.sh",
                  "echo \"print('$name')\" > job.py; millrace run --with job.py -- python3 job.py")
# These take the place of the short ones in every fifth round, since their clients need the most CPU time.
PYTHON_PROGRAMS = (
    "(cd ../venv/lib/*/site-packages; yes $name | head -c 1200000 > table.txt)\n"
    "millrace sweep --packages ../venv --with job.sh -- sh job.sh ::: 1 2 3 4 5 6",
    "echo \"def text(_): return '$name'\" > own.py; python3 -c 'import millrace, own\n"
    "with millrace.Executor() as fleet: print(*fleet.map(own.text, range(100)))'",
)
IN_PLACE = "millrace sweep --in-place --name $name --detach -- sh job.sh ::: 1 2; millrace results --wait $name"
VIEWS = "/stats", "/metrics", "/workers", "/scaling", "/history", "/accounts", "/jobs", "/jobs/counts", "/dead"


class Receiver(http.server.BaseHTTPRequestHandler):
    """Takes callbacks."""

    def do_POST(self) -> None:  # noqa: N802 - http.server chooses the name
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response_only(204)
        self.end_headers()


class Workload:
    def __init__(self, fleet: AgedFleet) -> None:
        self.programs = 0
        self._fleet = fleet
        self._owner, *self._senders = (Client(URL, key, ca_file=fleet.authority, patience=PATIENCE_SECONDS)
                                       for key in (fleet.owner_key, *fleet.keys.values()))
        self._hosts = 0
        self._receiver = http.server.HTTPServer(("127.0.0.1", 0), Receiver)
        threading.Thread(target=self._receiver.serve_forever, daemon=True).start()
        venv.create(fleet.root / "venv", symlinks=True)

    def run_round(self, number: int) -> None:
        try:
            self._run_round(number)
        except MillraceError as error:
            raise Failed(f"round {number + 1}: {error}") from error

    def _run_round(self, number: int) -> None:
        name = f"round-{number}"
        guest = self._fleet.add_host("guests", f"guest-{self._hosts}")
        lines = *(PYTHON_PROGRAMS if number % 5 == 4 else SHORT_PROGRAMS), *PROGRAMS
        with ThreadPoolExecutor(len(lines) + 1) as threads:
            runs = [threads.submit(self._run_program, f"{name}-{index}", line)
                    for index, line in enumerate((*lines, IN_PLACE))]
            self._run_variants(self._senders[number % len(self._senders)], name)
        for run in runs:
            run.result()
        self.programs += len(lines)
        if number < 3:  # only at first, because a timeout replaces an executor, and so hides its growth
            job = self._owner.submit("spin", seconds=60, timeout=1, attempts=2)
            _expect(job.wait(PATIENCE_SECONDS).record, state="failed")
        self._leave_under_load(guest, DEPARTURES[number % len(DEPARTURES)], name)
        self._run_tiny((number + 1) * JOBS - self._fleet.accepted(), name)
        for path in VIEWS:
            self._owner.call("GET", path)
        for client in self._owner, *self._senders:
            client.close()

    def _run_program(self, name: str, line: str) -> None:
        folder = Path(self._fleet.root, name)
        folder.mkdir()
        (folder / "job.sh").write_text(f"echo {name}; echo working >&2\n")
        if name not in self._fleet.shell(f"name={name}\n{line}", folder).split():
            raise Failed(f"`{line}` has not printed the result of its program")
        shutil.rmtree(folder)

    def _run_variants(self, client: Client, name: str) -> None:
        picture = io.BytesIO()
        Image.effect_noise((200, 200), 50).save(picture, "png")
        square = [[1] * 64] * 64
        with client.group(name) as group:
            first = group.submit("hash", os.urandom(300_000), iterations=1, delay=1)
            group.submit("hash", iterations=1, result_of=[first])
            group.submit("spin", seconds=0, callback=f"http://127.0.0.1:{self._receiver.server_port}/{name}")
            group.submit("matrix", {"A": square, "B": square}, tile_m=32, tile_n=32)
            for _ in range(6):
                group.submit("image", picture.getvalue(), ops="rotate:90")
            group.submit("image", picture.getvalue()[:1000], ops="gray")
            group.submit("spin", seconds=0, delay=60).cancel()
        _expect(group.wait(PATIENCE_SECONDS).record["jobs"], completed=10, failed=1, cancelled=1)
        first.delete_result()
        client.upload(os.urandom(20_000))
        answer = client.submit("hash", name.encode(), iterations=1, reuse=1).json(PATIENCE_SECONDS)
        _expect(answer, value=hashlib.sha512(name.encode()).hexdigest())

    def _leave_under_load(self, guest: Process, departure: str, name: str) -> None:
        """A deadline gives each of these jobs its own message."""
        groups = []
        for client, priority in zip(self._senders, ("high", "normal", "low"), strict=True):
            with client.group() as group:
                group.submit_many([{"kind": "hash", "input": name * 200, "array": "1-60",
                                    "params": {"iterations": 1000, "deadline": 86400, "priority": priority}}])
            groups.append(group)
        if departure == "kill":  # the next guest has the same host, and must remove what this one leaves
            guest.kill()
        else:
            if departure == "drain":
                self._owner.call("POST", f"/hosts/guest-{self._hosts}/drain")
            else:
                guest.terminate()
            self._hosts += 1
        if not guest.wait(PATIENCE_SECONDS):
            raise Failed(f"a `join` has not left after a {departure}")
        for group in groups:
            _expect(group.wait(PATIENCE_SECONDS).record["jobs"], completed=60)

    def _run_tiny(self, count: int, name: str) -> None:
        with self._owner.group() as group:
            group.submit_many([
                {"kind": "matrix", "input": {"A": [[1, 2]], "B": [[3], [4]]}, "array": f"1-{count // 2}"},
                {"kind": "hash", "input": "{index}", "params": {"iterations": 1, "label": name},
                 "array": f"{count // 2 + 1}-{count}"}])
        _expect(group.wait(PATIENCE_SECONDS).record["jobs"], completed=count)


def _expect(found: dict[str, object], **wanted: object) -> None:
    if not wanted.items() <= found.items():
        raise Failed(f"jobs should have given {wanted}, but gave {found}")

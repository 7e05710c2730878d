# SPDX-License-Identifier: Apache-2.0
"""Short jobs share the read-only part of their root. Each still sees the host as it is now, and nothing of another."""

import contextlib
import os
import pathlib
import subprocess
import tempfile

import psutil
import pytest
import run_jobs

import data_jobs
from harness import eventually
from lacking import lacking
from package_uploads import pear
from descendants import descendants_called
from users import IS_ROOT, as_nobody, inspects_processes

# The worker gets an /etc that the tests may change.
HOST = """mount -t tmpfs layers "$0"; mkdir "$0/upper" "$0/work"
mount -t overlay -o "lowerdir=/etc,upperdir=$0/upper,workdir=$0/work" etc /etc; exec "$@" """
VIEW = """cut -d' ' -f5- /proc/self/mountinfo | sort; ls -A / /etc /sys /dev /dev/shm /job /job/work /tmp /proc/self/fd
cd /proc; cat self/limits self/?id_map self/setgroups sysvipc/shm; readlink 1/root
grep -E '^(Umask|.id:.*\t.*\t|Sig[BI]|Cap|NoNew|Seccomp)' self/status; echo $PPID"""


@pytest.fixture(scope="module")
def no_workers(standing_servers, make_standing_fleet, tmp_path_factory):
    return run_jobs.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("cached"))


def run_lines(fleet, lines, **more):
    """Queues a job for each line. Returns for each when its root was built, and what the line prints."""
    jobs = [run_jobs.submit(fleet, "sh", "-c", f"stat -c %z /; {line}; true", **more).json()["id"] for line in lines]
    return [data_jobs.text_of(fleet, job).split("\n", 1) for job in jobs]


def run_line(fleet, line, **more):
    return run_lines(fleet, [line], **more)[0]


def in_cached_root(fleet, line=":", **more):
    """Runs the line twice in one root, and returns what it prints the second time. A root is cached by the third job
    within a second, so the first two do nothing."""
    def burst():
        *_, first, second = run_lines(fleet, [":", ":", line, line], **more)
        return first[0] == second[0] and second

    return eventually(burst, 60)[1]


def check_view(fleet):
    run_jobs.python(fleet, "pass")  # a warm job drops the cache
    in_new_root = run_line(fleet, VIEW)[1]
    assert "/usr ro," in in_new_root
    assert in_cached_root(fleet, f"{VIEW}; touch /tmp/a /job/a /dev/shm/a /a /etc/a; ipcmk -M 1 >&2") == in_new_root


def executor_files(worker):
    links = []
    for executor in pathlib.Path(f"/proc/{worker.pid}/task/{worker.pid}/children").read_text().split():
        for fd in pathlib.Path(f"/proc/{executor}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                links.append(os.readlink(fd))
    return links


def cached_namespaces(worker):
    return [link for link in executor_files(worker) if link.startswith(("mnt:", "user:"))]


class TestSuccessiveJobs:
    @pytest.fixture(scope="class")
    def fleet(self, no_workers):
        no_workers.worker = no_workers.start_worker(MILLRACE_KINDS="run")
        yield no_workers
        no_workers.worker.stop()

    def test_a_job_sees_the_same_as_in_a_new_root_and_nothing_of_the_job_before(self, fleet):
        check_view(fleet)

    @pytest.mark.not_core
    @inspects_processes
    def test_a_job_is_not_in_the_namespaces_of_the_cache(self, fleet):
        def both():
            in_cached_root(fleet)
            before = cached_namespaces(fleet.worker)
            own = run_line(fleet, "readlink /proc/self/ns/user /proc/self/ns/mnt")[1].split()
            return before and before == cached_namespaces(fleet.worker) and len({*before, *own}) == 4

        eventually(both, 60)

    @pytest.mark.not_core
    def test_a_job_cannot_leave_a_write_hint(self, fleet):
        """1036 is F_SET_RW_HINT, and 1035 F_GET_RW_HINT."""
        code = "from fcntl import *; fcntl(0, 1036, bytes([2]) + bytes(7)); print(fcntl(0, 1035, bytes(8))[0])"
        assert run_line(fleet, f"python3 -c 'import os; os.dup2(os.open(\"/\", 0), 0); {code}'")[1] == "0\n"

    @pytest.mark.not_core
    def test_a_job_sees_only_its_own_packages(self, fleet):
        line, first, second = "grep -rh '^version *=' --include=*.py /packages", pear(fleet, 1), pear(fleet, 2)
        assert "1" in in_cached_root(fleet, line, packages=first)
        assert "2" in run_line(fleet, line, packages=second)[1]
        in_cached_root(fleet, packages=second)
        assert run_line(fleet, "ls -d /packages")[1] == ""

    @pytest.mark.not_core
    @inspects_processes
    def test_an_idle_executor_has_no_folder_of_a_job_open(self, fleet):
        run_line(fleet, ":")
        eventually(lambda: not any("millrace-run-" in link for link in executor_files(fleet.worker)))

    @pytest.mark.not_core
    @inspects_processes
    def test_the_cache_is_dropped_while_idle_and_during_a_long_job(self, fleet):
        in_cached_root(fleet)
        eventually(lambda: not cached_namespaces(fleet.worker))
        in_cached_root(fleet)
        job = run_jobs.submit(fleet, "sh", "-c", "touch waits; while [ -e waits ]; do sleep 0.1; done").json()["id"]
        [waits] = eventually(lambda: list(fleet.scratch.glob("millrace-run-*/work/waits")))
        eventually(lambda: not cached_namespaces(fleet.worker))
        waits.unlink()
        assert fleet.wait_end(job)["state"] == "completed"

    @pytest.mark.not_core
    def test_data_is_read_only_and_gone_in_the_next_job(self, fleet):
        data = data_jobs.upload(fleet, {"ref": b"pear"})

        def between_two_jobs():
            in_cached_root(fleet)
            first = data_jobs.printed(fleet, "stat -c %z /; chmod +w ref; echo x >> ref; cat ref", data).split("\n", 1)
            second = run_line(fleet, "ls; grep /job/work /proc/self/mounts")
            assert (first[1], second[1]) == ("pear", "")
            return first[0] == second[0]

        eventually(between_two_jobs, 60)

    @pytest.mark.not_core
    def test_the_program_dies_with_its_guard(self, fleet):
        """Init changes its user namespace after it has asked for that. The executor is stopped, and cannot help."""
        in_cached_root(fleet)
        job = run_jobs.submit(fleet, "sleep", "600").json()["id"]
        [program] = eventually(lambda: descendants_called("sleep", psutil.Process(fleet.worker.pid)))
        _, guard, executor = program.parents()[:3]
        executor.suspend()
        try:
            guard.kill()
            eventually(lambda: not program.is_running())
        finally:
            executor.resume()
            fleet.call("DELETE", f"/jobs/{job}", headers=run_jobs.KEY)
        fleet.wait_end(job)
        eventually(lambda: fleet.runs() == [])


@pytest.mark.skipif(not IS_ROOT, reason="only root can mount")
class TestChangingHost:
    @pytest.fixture(scope="class")
    def fleet(self, no_workers, tmp_path_factory):
        with tempfile.TemporaryDirectory(dir="/var/tmp") as listed:  # each job mounts those below /tmp itself
            layers, shown = tmp_path_factory.mktemp("layers"), no_workers.folder / "shown"
            shown.rename(shown.with_name("unused"))
            shown.symlink_to(f"{listed}/current")
            no_workers.listed = listed
            no_workers.worker = no_workers.start_worker(within=["unshare", "--mount", "sh", "-ec", HOST, str(layers)],
                                                        MILLRACE_KINDS="run")
            yield no_workers
            no_workers.worker.stop()

    @staticmethod
    def on_host(fleet, line):
        subprocess.run(["nsenter", "--mount", f"--target={fleet.worker.pid}", "sh", "-ec",
                        f"cd {fleet.listed}; {line}"], check=True)

    @pytest.mark.parametrize("before, change, path", [
        ("rm -f /etc/papersize", "echo new > /etc/papersize", "/etc/papersize"),
        ("echo old > /etc/papersize", "echo new > /etc/next; mv /etc/next /etc/papersize", "/etc/papersize"),
        ("mkdir a", "echo new > a/file; mv a current", "current/file"),
        ("mkdir a current", "echo new > a/file; mv current b; mv a current", "current/file"),
        ("mkdir a; ln -s a current", "echo new > a/file; mv a b; ln -sfn b current", "b/file"),
        (":", "mount -t tmpfs new /usr/local/src; echo new > /usr/local/src/file", "/usr/local/src/file"),
    ], ids=["new-file", "replaced-file", "new-folder", "replaced-folder", "changed-link", "new-mount"])
    def test_the_next_job_sees_a_change_of_the_host(self, fleet, before, change, path):
        line = f"cat {os.path.join(fleet.listed, path)}"
        self.on_host(fleet, f"rm -rf a b current; {before}")
        assert in_cached_root(fleet, line, env="large") != "new\n"
        self.on_host(fleet, change)
        assert run_line(fleet, line, env="large")[1] == "new\n"

    @pytest.mark.not_core
    def test_a_job_does_not_see_the_folders_of_another_environment(self, fleet):
        self.on_host(fleet, "rm -rf current; mkdir current")
        assert in_cached_root(fleet, f"ls {fleet.listed}", env="large") == "current\n"
        assert run_line(fleet, f"ls {fleet.listed}")[1] == ""


@pytest.mark.not_core
def test_an_ordinary_user_has_the_cache_on_an_old_kernel(no_workers):
    with as_nobody() as user:
        user.start_run_worker(no_workers, no_workers.folder / "environments.json", lacking("linux-4.18"))
        check_view(no_workers)


@pytest.mark.not_core
def test_each_job_builds_its_root_if_the_host_refuses_unshare(no_workers):
    worker = no_workers.start_worker(within=lacking("unshare"), MILLRACE_KINDS="run")
    assert [run_line(no_workers, "pwd")[1] for _ in range(6)] == ["/job/work\n"] * 6
    worker.stop()

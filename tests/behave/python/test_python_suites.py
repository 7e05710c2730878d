# SPDX-License-Identifier: Apache-2.0
"""Runs CPython's tests of its process pools, and joblib's tests of its backends, against a fleet.

The tests come from the installed packages; the files in suites/ point them at the fleet. The tables list those that
cannot apply. All others must pass.
"""
import pathlib
import re
import shutil
import subprocess
import sys

import pytest
from library_fleet import PYTHON, start_fleet

pytestmark = pytest.mark.part("long")

NOT_FOR_CPYTHON = {
    "depends on the machine's speed": """
        WaitTest::test_first_completed WaitTest::test_first_completed_some_already_completed
        WaitTest::test_first_exception WaitTest::test_first_exception_some_already_complete
        WaitTest::test_first_exception_one_already_failed WaitTest::test_timeout AsCompletedTest::test_zero_timeout
        ProcessPoolExecutorTest::test_map_timeout ProcessPoolShutdownTest::test_cancel_futures
        ProcessPoolExecutorTest::test_free_reference
        PoolTest::test_async_timeout PoolTest::test_terminate PoolTest::test_release_task_refs""",
    "reads private attributes of the local pool": """
        ProcessPoolShutdownTest::test_processes_terminate ProcessPoolShutdownTest::test_context_manager_shutdown
        ProcessPoolShutdownTest::test_del_shutdown ProcessPoolShutdownTest::test_shutdown_no_wait
        ProcessPoolExecutorTest::test_killed_child ProcessPoolExecutorTest::test_idle_process_reuse_one
        ProcessPoolExecutorTest::test_idle_process_reuse_multiple ProcessPoolExecutorTest::test_max_tasks_per_child
        ProcessPoolExecutorTest::test_max_tasks_per_child_defaults_to_spawn_context
        ExecutorDeadlockTest::test_shutdown_deadlock_pickle
        PoolTest::test_make_pool PoolTest::test_pool_worker_lifetime PoolTest::test_resource_warning""",
    "expects the local pool's private class for the remote traceback": """
        ProcessPoolExecutorTest::test_traceback PoolTest::test_traceback""",
    "shares a queue, a semaphore or a manager with the calls": """
        FailingInitializerTest::test_initializer ProcessPoolExecutorTest::test_saturation
        ProcessPoolExecutorTest::test_ressources_gced_in_workers""",
    "expects BrokenProcessPool; on a fleet only the call at fault fails, with its own error or JobFailed": """
        ExecutorDeadlockTest::test_crash_at_task_unpickle ExecutorDeadlockTest::test_crash_during_func_exec_on_worker
        ExecutorDeadlockTest::test_crash_during_result_pickle_on_worker
        ExecutorDeadlockTest::test_error_at_task_unpickle ExecutorDeadlockTest::test_exit_at_task_unpickle
        ExecutorDeadlockTest::test_error_during_result_unpickle_in_result_handler
        ExecutorDeadlockTest::test_exit_during_result_unpickle_in_result_handler
        ExecutorDeadlockTest::test_shutdown_deadlock""",
    "expects a call's output on stdout; it arrives on stderr": """
        ProcessPoolShutdownTest::test_interpreter_shutdown""",
    "expects that a lambda cannot be pickled": "PoolTest::test_unpickleable_result",
    "is skipped by CPython for process pools": """
        ProcessPoolShutdownTest::test_hang_gh83386 ProcessPoolExecutorTest::test_max_workers_too_large""",
}
NOT_FOR_JOBLIB = {
    "depends on the machine's speed": "test_parallel_timeout_success test_abort_backend",
    "reads private attributes of the local pool": "test_error_capture",
    "shares a manager's list with the calls": "test_dispatch_multiprocessing",
    "expects arrays as numpy.memmap, in a local folder": """
        test_auto_memmap_on_arrays_from_generator test_memmapping_leaks""",
    "expects threads or processes in a nested Parallel; a call has one slot, so that runs sequentially": """
        test_nested_parallel_warnings test_nested_backend_context_manager test_nested_parallelism_limit""",
    "expects thread limits that follow from the client's cores": "test_parallel_thread_limit",
}


def check_suite(fleet, folder, arguments, excluded):
    """Runs pytest with these arguments, without the excluded tests. Each of them must exist."""
    shutil.copytree(pathlib.Path(__file__).with_name("suites"), folder, dirs_exist_ok=True)

    def output(*more):
        ended = subprocess.run([PYTHON, "-m", "pytest", "-q", "-p", "no:cacheprovider", *arguments, *more], cwd=folder,
                               env=fleet.client, capture_output=True, text=True, timeout=1800, check=False)
        assert ended.returncode == 0, ended.stdout + ended.stderr
        return ended.stdout

    found = set(re.findall(r"^\S*?::([\w:]+)", output("--collect-only"), re.MULTILINE))
    names = {name for listed in excluded.values() for name in listed.split()}
    assert names < found
    print(output("-p", "leave_out", *(f"--leave-out={name}" for name in names)))


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    return start_fleet(make_standing_fleet, standing_servers, tmp_path_factory.mktemp("settings"), PYTHON, [2])


@pytest.mark.timeout(2000)
@pytest.mark.skipif(sys.version_info[:2] != (3, 11), reason="the list of excluded tests is for Python 3.11")
def test_cpython_tests_of_executor_and_pool_pass(fleet, tmp_path):
    check_suite(fleet, tmp_path, ["cpython.py"], NOT_FOR_CPYTHON)


@pytest.mark.timeout(2000)
def test_joblib_tests_of_a_backend_pass(fleet, tmp_path):
    check_suite(fleet, tmp_path, ["-p", "with_joblib", "--pyargs", "joblib.test.test_parallel"], NOT_FOR_JOBLIB)

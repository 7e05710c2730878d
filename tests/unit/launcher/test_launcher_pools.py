# SPDX-License-Identifier: Apache-2.0
"""How `up` and `join` size their workers in a fleet with pools."""

import argparse
import os

import pytest

from fleet import machine, pools
from fleet.folder import Refused

GIB = 1 << 30


@pytest.fixture(autouse=True)
def _machine(monkeypatch):
    monkeypatch.setattr(os, "environ", {})
    monkeypatch.setattr(machine, "cpus", lambda: 16)
    monkeypatch.setattr(machine, "memory", lambda: 32 * GIB)


def declared(text, **flags):
    options = argparse.Namespace(**{"pools": text, "slots": None, "memory": 0, "workers": None, **flags})
    pools.declare(options)
    return options.slots, options.memory / GIB, options.workers


@pytest.mark.parametrize(("text", "flags", "expected"), [
    ("default:4x1G", {}, (4, 4, (1, 4))),
    ("large:16x8G, default:4x3GiB", {}, (4, 12, (1, 2))),
    ("default:32x1G", {}, (32, 32, (1, 1))),
    ("default:4x1G", {"slots": 4, "workers": (0, 9)}, (4, 4, (0, 9))),
    ("licensed", {"slots": 3}, (3, 0, None)),
])
def test_up_runs_as_many_workers_of_the_declared_size_as_fit(text, flags, expected):
    assert declared(text, **flags) == expected
    assert declared(None, **flags) == expected  # from the setting, which the first call has exported


def test_without_pools_the_setting_stays_unset():
    declared(None)
    assert pools.SETTING not in os.environ


@pytest.mark.parametrize("text", ["Large", "default:4", "default:0x1G", "default:4x3", "default:4xG", "large:4x8G"])
def test_a_wrong_list_is_refused_with_an_example(text):
    with pytest.raises(Refused, match="For example"):
        declared(text)


@pytest.mark.parametrize("flags", [{"slots": 2}, {"memory": GIB}])
def test_flags_that_contradict_the_declared_size_are_refused(flags):
    with pytest.raises(Refused, match="declared with 4 slots and 4096 MiB"):
        declared("default:4x1G", **flags)


def test_the_workers_of_up_serve_no_other_pool():
    os.environ["MILLRACE_POOL"] = "licensed"
    with pytest.raises(Refused, match="unset MILLRACE_POOL"):
        declared("licensed")


@pytest.mark.parametrize(("pool", "slots", "gib", "is_small"), [
    ("large", 2, 16, False), ("large", 8, 16, False), ("large", 1, 64, True), ("large", 2, 15, True),
    ("default", 1, 1, True), ("licensed", 1, 1, False)])
def test_join_warns_if_some_jobs_of_the_pool_cannot_run_here(pool, slots, gib, is_small):
    env, warnings = {"MILLRACE_SLOTS": str(slots), "MILLRACE_MEMORY_TOTAL": str(gib * GIB)}, []
    settings = pools.worker_settings(pool, "default:1x2G,large:2x8G,licensed", env, warnings.append)
    assert bool(warnings) == is_small
    assert settings.get("MILLRACE_KINDS") == (None if pool == "default" else "run")

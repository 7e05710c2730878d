# SPDX-License-Identifier: Apache-2.0
"""A gateway of release 0.3.0 never retries a job without the new values."""

import json
import uuid

import pytest
import versions

import store_scripts
from store_scripts import DAY, KEPT_MAX, Job, server, store  # noqa: F401  (fixtures)


def test_its_script__refuses_the_jobs_of_an_operation_that_it_takes_over(monkeypatch, store, tmp_path):  # noqa: F811
    try:
        versions.extract(versions.numbered(3).commit, str(tmp_path))
    except versions.NoHistory as error:
        pytest.skip(str(error))
    monkeypatch.setattr(store_scripts, "KIND", "run")
    monkeypatch.setattr(store_scripts, "LUA", tmp_path / "common/store/lua")
    monkeypatch.setitem(store_scripts.SCRIPTS, "old", next(store_scripts.LUA.glob("*/tasks.lua")))
    store.shas["old"] = store.r.script_load(store_scripts.script_text("old"))
    job = Job(store)
    packed = json.dumps({"id": job.id, "kind": "run", "params": '{"arg":["a"]}', "body": 0}) + "\n"
    store.call("create", job.id, "run", job.created, 0, 3, "", "", "", "", "", packed)
    store.accept(job)
    for script, done_and_refused in ("old", [0, 1]), ("tasks", [1, 0]):
        act = str(uuid.uuid4())
        change = {"act": act, "owner": "", "environments": {"": True}, "program": "b" * 64, "blob": "b", "set": ["A=1"]}
        store.call("bulk", act, DAY, "replace", json.dumps({"job": job.id, "change": change}), 0)
        store.call(script, DAY, KEPT_MAX, f"act:{act}")
        assert store.call("bulk", act, DAY)[2:4] == done_and_refused

# SPDX-License-Identifier: Apache-2.0
"""The programs load their Lua into Redis once, and name the remedy if they cannot."""

import pytest
from store_scripts import function_of, library, load_library

from harness import eventually

OTHER_VERSION = "return 'epoch'", "return 'other'"


@pytest.fixture
def store(servers):
    client = servers.store()
    client.function_flush()
    return client


def loads(store):
    return store.info("commandstats").get("cmdstat_function|load", {}).get("calls", 0)


def reason_of(gateway):
    return eventually(lambda: gateway.events("store-down"), 30)[0]["reason"]


def test_the_first_program_loads_the_library_beside_that_of_another_version(store, fleet):
    load_library(store, *OTHER_VERSION)
    before = loads(store)
    fleet.start_gateway()
    fleet.start_worker()
    assert fleet.wait_end(fleet.submit_hash(b"x"))["state"] == "completed"
    assert loads(store) == before + 1
    assert {one[1] for one in store.function_list()} == {f"millrace_{library(*v)[0]}" for v in ((), OTHER_VERSION)}
    assert store.execute_command("FCALL", function_of("touch", *OTHER_VERSION), 0, "1") == "other"


def test_a_full_redis_without_the_library_is_named_and_left_as_it_is(store, fleet):
    store.config_set("maxmemory", 1)
    try:
        gateway = fleet.start_gateway(wait=False)
        assert "raise its maxmemory" in reason_of(gateway) and not store.function_list()
    finally:
        store.config_set("maxmemory", 0)
    gateway.wait_ready(60)


@pytest.mark.parametrize("rule", ["-fcall", "-function"])
def test_the_rules_that_an_acl_lacks_are_named(store, servers, fleet, rule):
    store.execute_command("ACL", "SETUSER", "narrow", "reset", "on", ">pw", "~*", "&*", "+@all", rule)
    try:
        gateway = fleet.start_gateway(wait=False, MILLRACE_REDIS_URL=servers.redis_url.replace("//", "//narrow:pw@"))
        store.execute_command("ACL", "SETUSER", "narrow", *reason_of(gateway).split("its-name ")[1].split())
        gateway.wait_ready(60)
        gateway.stop()
    finally:
        store.execute_command("ACL", "DELUSER", "narrow")

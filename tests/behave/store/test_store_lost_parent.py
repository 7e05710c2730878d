# SPDX-License-Identifier: Apache-2.0
"""The store's scripts when Redis has lost a product in tiles, and a tile arrives before the parent's own message."""

import pytest
from lost_jobs import watch
from store_scripts import CHECK, DAY, KIND, Group, Job, finish_member, server, store  # noqa: F401 - fixtures

# ruff: noqa: F811 - the arguments of the tests name the imported fixtures

TILE_CALLS = {
    "claim": lambda store, lease: store.claim(lease.job),
    "renew": lambda store, lease: store.renew(lease),
    "finish": lambda store, lease: store.finish(lease, b"", 0, CHECK % 1, "b", 1),
    "fail": lambda store, lease: store.fail(lease),
    "drain": lambda store, lease: store.drain(lease),
    "due": lambda store, lease: store.call("due", lease.job.id, lease.job.epoch, lease.job.born()),
}
PARENT_CALLS = {
    "claim": lambda store, product, _: product.visit(),
    "replayed split": lambda store, product, lease: product.split(lease),
    "replayed accept": lambda store, product, _: store.call("accept", product.parent.id, 0, product.parent.born()),
    "replayed outbox": lambda store, product, _: store.outbox(product.parent),
}


@pytest.fixture
def product(store):
    return Group(store)


def lose(store, product):
    """Splits the product, then empties Redis. Returns the tiles."""
    product.split()
    tiles = product.relay()
    store.lose_all()
    return tiles


@pytest.mark.parametrize("call", TILE_CALLS)
def test_a_tile_restores_its_parent(store, product, call):
    product.split()
    lease = store.leased(product.relay()[0])
    store.lose_all()
    assert store.ask("get", id=product.parent.id) == "gone"
    TILE_CALLS[call](store, lease)
    assert store.ask("get", id=product.parent.id) == "ok" and product.state() == "in-progress"
    assert store.stats()["jobs"]["accepted"] == 2


def test_a_replayed_finish_does_not_restore_a_parent_that_may_have_ended(store, product):
    product.split()
    leases = [finish_member(store, tile) for tile in product.relay().values()]
    store.lose_all()
    for lease in leases:
        assert store.finish(lease, b"", 0, CHECK % 1, "b", 1, replay=["ok"]) == "ok"
    assert product.state() is None


def test_the_restored_parent_has_the_sender_and_the_options_of_the_tile(store, product):
    store.claim(lose(store, product)[0], sender="ann", options={"label": "mine"})
    assert (product.record()["sender"], product.record()["label"]) == ("ann", "mine")


@pytest.mark.parametrize("call", PARENT_CALLS)
def test_the_parents_message_adds_its_key_and_its_group(store, call):
    group = store.make_set()
    product = Group(store, idem="once", digest="d", group=group)
    lease = product.visit()
    product.split(lease)
    tiles = product.relay()
    store.lose_all()
    tiles[0].created += 5000
    finish_member(store, tiles[0])
    for _ in range(2):
        PARENT_CALLS[call](store, product, lease)
        assert store.r.get("idem:once").decode() == product.parent.id
        assert product.record()["created"] == str(product.parent.created)
        assert (store.view(group)["accepted"], store.view(group)["in-progress"]) == (1, 1)
        if call == "claim":
            store.r.hdel(f"job:{product.parent.id}", "owner")  # as after a split, so that it can be claimed again
    product.split()
    for tile in product.relay().values():
        finish_member(store, tile)
    assert product.state() == "completed" and store.view(group)["completed"] == 1
    assert store.stats()["jobs"]["accepted"] == 4


def test_the_parents_message_counts_no_loss_and_ignores_the_deadline(store, product):
    tiles = lose(store, product)
    product.parent.deadline = 1
    store.claim(tiles[0])
    assert product.split()[0] == "retrying"
    assert product.record()["losses"] == "0" and "tries" not in product.record()


def test_a_restored_parent_can_be_cancelled(store, product):
    tiles = lose(store, product)
    lease = store.leased(tiles[0])
    assert store.cancel(product.parent) == "ok"
    assert store.renew(lease) == "cancelled" and store.claim(tiles[1])[5] == "cancelled"
    assert store.claim(product.parent) == "terminal"


def test_a_tile_does_not_restore_a_parent_that_a_client_deleted(store, product):
    tiles = lose(store, product)
    store.r.hset(f"job:{product.parent.id}", "forgotten", 1)
    store.r.pexpire(f"job:{product.parent.id}", DAY)
    store.claim(tiles[0])
    assert product.state() is None


def test_a_tile_confirms_a_parent_that_was_rolled_back_to_its_submit(store):
    parent = Job(store)
    store.create(parent)
    tile = Job(store, parent=parent.id)
    store.new_epoch()
    store.claim(tile)
    assert store.state(parent) == "pending"


def test_a_restored_parent_whose_message_is_gone_fails_as_lost(store, product):
    finish_member(store, lose(store, product)[0])
    watch(store, looks=24)  # twelve minutes
    assert (product.state(), product.record()["code"]) == ("failed", "message-lost")

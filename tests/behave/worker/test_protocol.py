# SPDX-License-Identifier: Apache-2.0
"""The headers of a gateway's message are those that the manual describes."""
import hashlib
import json
import pathlib
import re
import uuid

DOCS = pathlib.Path(__file__).resolve().parents[3] / "docs"


def test_every_header_that_is_published_is_in_the_document(servers, fleet):
    fleet.start_gateway()
    trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
    answer = fleet.call("PUT", "/enqueue?iterations=2&deadline=600", data=b"x",
                        headers={"Idempotency-Key": "k", "traceparent": trace})
    connection = servers.amqp()
    method, properties, body = connection.channel().basic_get("millrace.hash", auto_ack=True)
    connection.close()
    document = (DOCS / "reference/protocol.md").read_text() + (DOCS / "internals/messages.md").read_text()
    assert properties.message_id == answer.json()["id"] and uuid.UUID(properties.message_id).version == 7
    assert properties.type == "hash" and properties.delivery_mode == 2 and body == b"x"
    ours = {name for name in properties.headers if not name.startswith("x-")}  # those are the broker's
    for name in ours:
        assert f"`{name}`" in document
    assert ours == {"params", "copy", "epoch", "attempt", "created", "deadline", "idempotency",
                                       "digest", "traceparent"}
    assert properties.headers["traceparent"] == trace
    assert json.loads(properties.headers["params"]) == {"iterations": 2, "deadline": 600}
    assert re.fullmatch("[0-9a-f]{32}", properties.headers["copy"])
    digest = hashlib.sha256(b"hash\0" + properties.headers["params"].encode() + b"\0x").hexdigest()
    assert properties.headers["digest"] == digest

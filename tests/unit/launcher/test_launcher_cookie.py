# SPDX-License-Identifier: Apache-2.0
"""Erlang's cookie is complete and private before RabbitMQ starts."""

import pytest

from fleet import broker_files
from fleet.folder import Folder
from fleet.servers import RabbitMQ


@pytest.mark.parametrize("left", [None, "", "\0\0", "KEPT"])
def test_a_missing_or_half_made_cookie_is_completed(tmp_path, left):
    folder, cookie = Folder(tmp_path), tmp_path / "rabbitmq/.erlang.cookie"
    folder.open()
    folder.unlock()
    if left is not None:
        cookie.write_text(left)
        cookie.chmod(0o644)
    broker_files.repair(folder, RabbitMQ(folder))
    assert cookie.read_text().isalnum() and cookie.stat().st_mode & 0o077 == 0
    assert (cookie.read_text() == left) == (left == "KEPT")

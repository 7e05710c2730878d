# SPDX-License-Identifier: Apache-2.0
"""`up` refuses a start that would open the fleet or show its secrets, and the remedy that it names works."""

import contextlib
import json

import pytest
import requests

from callers import KeyFile
from lab import open_lab
from local import Local, run


def refusal(data, **env):
    done = run("up", "--data", data, "--port", "0", **env)
    assert done.returncode == 1 and "Traceback" not in done.stderr, done
    return done.stderr


def test_a_restart_without_the_keys_needs_a_flag(servers, tmp_path):
    keys = KeyFile(tmp_path / "keys")
    keys.write(keys.line("ann", "submit"))
    own = {"MILLRACE_AMQP_URL": servers.amqp_url, "MILLRACE_REDIS_URL": servers.redis_url}

    def status_without_key(*flags, **env):
        local = Local(tmp_path / "data", "--workers", "0", *flags, **own, **env)
        with contextlib.ExitStack() as stack:
            stack.callback(local.end)
            return requests.get(f"{local.up().url}/jobs", timeout=60).status_code

    assert status_without_key(MILLRACE_API_KEY_FILE=str(keys.path)) == 401
    for _ in range(2):  # a refused start does not count as the last one
        assert f"had: MILLRACE_API_KEY_FILE={keys.path}\n" in refusal(tmp_path / "data", **own)
    assert status_without_key("--drop-settings") == status_without_key() == 200


@pytest.mark.not_core(but=["data"])
@pytest.mark.parametrize("shown", ["data", "data/redis", "config"])
def test_folders_that_show_its_secrets_are_refused(tmp_path, shown):
    (tmp_path / "config").mkdir()
    listed = tmp_path / "own.json"
    listed.write_text(json.dumps({"own": {"interpreter": "/bin/sh", "folders": [str(tmp_path / shown)]}}))
    said = refusal(tmp_path / "data", MILLRACE_ENVIRONMENTS_FILE=str(listed), XDG_CONFIG_HOME=str(tmp_path / "config"))
    assert f"their sandbox shows {tmp_path / shown}," in said
    assert not (tmp_path / "data/password").exists()


@pytest.mark.not_core
def test_keys_beyond_loopback_need_tls_or_a_setting(tmp_path):
    with open_lab(["desk", "laptop"], tmp_path) as lab:
        desk, laptop = lab.machines
        up = "MILLRACE_LISTEN=0.0.0.0 millrace up --detach --workers 0..1"
        assert "Add --share" in desk.try_sh(up).stdout
        laptop.write("key", desk.sh("millrace key new ann --append keys"))
        desk.env["MILLRACE_API_KEY_FILE"] = "keys"
        assert "Add --tls; or set MILLRACE_PLAIN_HTTP=1" in desk.try_sh(up).stdout
        job = "millrace hash /etc/hosts -n 1 --key @key"  # the scaler must start a worker for it
        desk.sh(up, MILLRACE_PLAIN_HTTP="1")
        laptop.sh(f"{job} --url http://{desk.address}:8080")
        desk.sh(f"millrace down && {up} --tls")
        laptop.write("authority.pem", desk.sh("cat .millrace/fleet/tls/authority.pem"))
        laptop.sh(f"{job} --url https://{desk.address}:8080 --cacert authority.pem")

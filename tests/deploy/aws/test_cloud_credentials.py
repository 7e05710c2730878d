# SPDX-License-Identifier: Apache-2.0
"""Terraform's real provider can use `aws login` through deploy/cloud/credentials.sh. The CLI is a mock."""
import os
import subprocess

import pytest

import terraform
from manifests import ROOT

pytestmark = [pytest.mark.part("systems"), pytest.mark.usefixtures("loopback_only")]

CONFIG = """[default]
login_session = arn:aws:iam::111122223333:root
credential_process = false

[profile work]
login_session = arn:aws:iam::111122223333:user/ann
"""
CLI = """#!/bin/sh
[ "$*" = "configure export-credentials --profile work --format process" ] || exit 1
[ "$(grep -c credential_process "$AWS_CONFIG_FILE")" = 2 ] || exit 1
echo "$AWS_CONFIG_FILE" >"$HOME/used"
echo '{"Version": 1, "AccessKeyId": "test", "SecretAccessKey": "test"}'
"""
MODULE = """provider "aws" {
  region                      = "eu-central-1"
  skip_credentials_validation = true
  skip_requesting_account_id  = true
}
data "aws_partition" "here" {}
"""


def test_the_provider_uses_a_login_session_only_with_our_configuration(tmp_path):
    (tmp_path / ".aws").mkdir()
    for name, text in {".aws/config": CONFIG, "aws": CLI, "main.tf": MODULE}.items():
        (tmp_path / name).write_text(text)
    (tmp_path / "aws").chmod(0o755)
    env = terraform.environment(HOME=str(tmp_path), PATH=f"{tmp_path}:{os.environ['PATH']}",
                                AWS_PROFILE="work", script="test")
    program = terraform.program(*terraform.EITHER)
    subprocess.run([program, "init", *terraform.options_of_init()], cwd=tmp_path, env=env, check=True)

    def errors_of(*command):
        script = '. "$0/common.sh"; . "$0/cloud/credentials.sh"; "$@" >log 2>&1 || fail_for_terraform log "no plan"'
        return subprocess.run(["sh", "-euc", script, ROOT / "deploy", *command], cwd=tmp_path, env=env, check=False,
                              capture_output=True, text=True).stderr

    assert "Terraform has no valid AWS credentials" in errors_of(program, "plan")
    assert errors_of("with_credentials", program, "plan") == ""
    assert (tmp_path / ".aws/config").read_text() == CONFIG
    assert not os.path.exists((tmp_path / "used").read_text().strip())

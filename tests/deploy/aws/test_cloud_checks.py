# SPDX-License-Identifier: Apache-2.0
"""What deploy/up and deploy/ec2/up find out before they spend money, and what a run that breaks off says."""
import os
import pathlib
import re
import subprocess

import pytest

from cloud import Cloud, Ec2
from manifests import ROOT

ALLOW = ("--allow", "203.0.113.0/24", "--yes")
ON_DEMAND, SPOT = "L-1216C47A", "L-34B43A08"
eks_only = pytest.mark.parametrize("cloud", ["eks"], indirect=True)
ec2_only = pytest.mark.parametrize("cloud", ["ec2"], indirect=True)


@pytest.fixture(params=["eks", "ec2"])
def cloud(request, tmp_path, stand_ins):
    return Cloud(tmp_path) if request.param == "eks" else Ec2(tmp_path, stand_ins)


def arrange(cloud, files):
    for name, text in files.items():
        (cloud.state / name).write_text(str(text))


def uninstall(cloud, program):
    folder = cloud.state / "path"
    folder.mkdir()
    found = {file.name: file for one in reversed(os.get_exec_path(cloud.env)) for file in pathlib.Path(one).glob("*")}
    for name in found.keys() - {program}:
        (folder / name).symlink_to(found[name])
    cloud.env["PATH"] = str(folder)


def unchanged_by(cloud, *options, status):
    """The output of a run that must end with this status, and change nothing."""
    cloud.calls()
    ended = cloud.up(*ALLOW, *options)
    assert ended.returncode == status, ended.stdout + ended.stderr
    assert not re.findall(" (?:apply|build|push|create|delete).*", "\n".join(cloud.calls()))
    return ended.stdout + ended.stderr


def test_check_says_how_many_workers_fit_and_remembers_nothing(cloud):
    arrange(cloud, {ON_DEMAND: cloud.FIXED_VCPUS + 11})
    assert "allows 2 of the 6 workers" in unchanged_by(cloud, "--check", status=0)
    assert "who may reach" in cloud.up("--yes").stderr


@pytest.mark.parametrize(("files", "cause", "remedy"), [
    ({"account-plan": "FREE"}, "free plan, which refuses m7i.xlarge", "upgrade-account-plan"),
    ({ON_DEMAND: 5}, "is 5. It allows no worker", f"--quota-code {ON_DEMAND} --desired-value"),
    ({"docker-stopped": ""}, "docker info fails", "Start Docker"),
    ({"plan-error": "No valid credential sources found"}, "Terraform has no valid AWS credentials", "aws login")],
    ids=["plan", "quota", "docker", "credentials"])
def test_an_obstacle_stops_the_run_with_cause_and_remedy(cloud, files, cause, remedy):
    arrange(cloud, files)
    said = unchanged_by(cloud, status=1)
    assert cause in said and remedy in said and "did not finish" not in said


def test_a_new_account_without_docker_sees_all_obstacles_at_once(cloud):
    arrange(cloud, {"account-plan": "FREE", ON_DEMAND: 5})
    uninstall(cloud, "docker")
    said = unchanged_by(cloud, status=1)
    assert said.count(": error: ") == 3 and "docker is not installed. Install it" in said
    assert f"the first job needs {cloud.FIXED_VCPUS + 4}" in said


@ec2_only
@pytest.mark.parametrize(("option", "files", "status", "words"), [
    ("--on-demand", {ON_DEMAND: 24, SPOT: 0}, 0, "allows 1 of"),
    ("--on-demand", {ON_DEMAND: 23}, 1, "--desired-value 24"),
    ("--spot", {ON_DEMAND: 20, SPOT: 5}, 0, "allows 1 of"),
    ("--spot", {ON_DEMAND: 19}, 1, f"{ON_DEMAND} --desired-value 20"),
    ("--spot", {SPOT: 0}, 1, f"{SPOT} --desired-value 4"),
    ("--on-demand", {ON_DEMAND: 24,
                     "instances": "t3.micro\ton-demand\t1\t2\nc5.large\tspot\t1\t2\ninf1.xlarge\ton-demand\t2\t2"},
     1, "other instances use 2."),
    ("--on-demand", {"denied": "get-service-quota"}, 0, "warning: cannot read the quota"),
    ("--on-demand", {"denied": "describe-instances"}, 0, "allows 245 workers"),
    ("--on-demand", {"denied": "describe-instance-types"}, 0, "warning: cannot check the quota"),
    ("--on-demand", {"denied": "get-account-plan-state"}, 0, "warning: cannot check the account's plan"),
    ("--on-demand", {"type": "g5.xlarge", ON_DEMAND: 0}, 0, "warning: cannot check the quota"),
    ("--on-demand", {"type": "m7i-flex.large", "account-plan": "FREE"}, 0, "warning: the account is on the free plan")])
def test_only_a_certain_failure_stops_the_run(cloud, option, files, status, words):
    arrange(cloud, files)
    assert words in unchanged_by(cloud, "--check", option, status=status)


@ec2_only
def test_ec2_needs_no_aws_cli(cloud):
    uninstall(cloud, "aws")
    assert "Install the AWS CLI" in unchanged_by(cloud, "--check", status=0)


def test_an_existing_cluster_only_gets_a_warning_for_the_quota(cloud):
    arrange(cloud.make(), {ON_DEMAND: 5, "account-plan": "old"})
    said = unchanged_by(cloud, "--check", "--tls", status=0)
    assert "warning: the quota" in said and "free plan" not in said and "did not finish" not in said


@eks_only
def test_docker_is_needed_only_for_an_image_that_the_registry_lacks(cloud):
    ended = cloud.up(*ALLOW)
    assert not ended.returncode and "did not finish" not in ended.stderr
    uninstall(cloud, "docker")
    assert "warning: docker is not installed" in unchanged_by(cloud, "--check", status=0)
    assert "images must be built" in unchanged_by(cloud, "--python", status=1)


@eks_only
def test_pools_without_python_are_found_early(cloud):
    arrange(cloud, {"pools": "large:16:6425M:15440m:109875Mi:4:false"})
    assert "with --python" in unchanged_by(cloud, status=1)


def test_a_new_fleet_needs_no_choice_of_tls_and_gets_no_warning(cloud):
    assert "warning" not in unchanged_by(cloud, "--check", status=0)


def test_an_existing_fleet_without_tls_is_refused_until_a_real_run_has_been_given_a_choice(cloud):
    assert "will serve only HTTPS" in unchanged_by(cloud.make(), "--check", "--tls", status=0)
    assert "warning" not in unchanged_by(cloud, "--check", "--plain-http", status=0)
    assert "contradict" in unchanged_by(cloud, "--tls", "--plain-http", status=1)
    arrange(cloud, {"changes": "~ max_size = 6 -> 7"})
    for options in (["--check"], []):
        assert re.search("--tls .* --plain-http ", unchanged_by(cloud, *options, status=1).splitlines()[-1])
    assert "nobody is there" in cloud.up(*ALLOW[:2], "--plain-http").stderr
    unchanged_by(cloud, "--check", status=0)


@eks_only
def test_the_tls_of_an_own_overlay_is_removed_only_on_request(cloud):
    arrange(cloud.make(), {"own-tls": ""})
    assert "--plain-http" in unchanged_by(cloud, status=1)
    assert "your own overlay" in unchanged_by(cloud, "--check", "--plain-http", status=0)


def test_the_warning_of_a_switch_to_tls_is_repeated_until_it_has_happened(cloud):
    arrange(cloud.make(), {"docker-stopped": ""})
    unchanged_by(cloud, "--tls", status=1)
    assert "will serve only HTTPS" in unchanged_by(cloud, status=1)
    (cloud.own / "authority.pem").touch()
    assert "will serve only HTTPS" not in unchanged_by(cloud, status=1)


def test_a_private_network_gets_a_warning(cloud):
    arrange(cloud, {"ranges": "192.168.1.0/24,172.32.0.0/16"})
    assert "warning: private networks (192.168.1.0/24)" in unchanged_by(cloud, "--check", status=0)


def test_a_changed_address_stops_the_run_unless_the_plan_changes_the_networks(cloud):
    arrange(cloud.make(), {"address": "198.51.100.7/32", "changes": "~ max_size = 6 -> 7"})
    said = unchanged_by(cloud, "--tls", status=1)
    assert "only 203.0.113.0/24, so this machine probably has another address" in said and ",ADDRESS/32" in said
    arrange(cloud, {"changes": "~ public_access_cidrs = [\n# aws_vpc_security_group_ingress_rule.a will be created"})
    assert "The plan may change that" in unchanged_by(cloud, "--check", status=0)


@pytest.mark.parametrize(("files", "warning"), [
    ({"address": "198.51.100.7/32"}, r"not in \w+_ranges or \w+_ranges, .* Add 198.51.100.7/32 to --allow"),
    ({"admin-ranges": "192.0.2.0/24"}, "not in (api|admin)_ranges,"),
    ({"address": "<html>"}, "cannot get this machine's public address")], ids=["allow", "administration", "unknown"])
def test_networks_without_this_machine_get_a_warning_before_anything_is_created(cloud, files, warning):
    arrange(cloud, files)
    assert re.search(warning, unchanged_by(cloud, "--check", status=0))


@pytest.mark.parametrize(("networks", "status"), [
    ("203.0.113.128/32", 0), ("203.0.113.129/32", 1), ("203.0.113.0/25", 1), ("192.0.2.0/24,203.0.112.0/23", 0),
    ("203.0.113.200/25", 0), ("0.0.0.0/0", 0), ("::/0", 1), ("", 1)])
def test_an_address_is_compared_by_the_bits_of_the_prefix(networks, status):
    script = 'here=.; . deploy/cloud/checks.sh; is_in_networks 203.0.113.128 "$0"'
    assert subprocess.call(["sh", "-euc", script, networks], cwd=ROOT) == status


def test_a_new_cluster_that_does_not_admit_this_machine_says_so(cloud):
    arrange(cloud, {"address": "198.51.100.7/32"})
    ended = cloud.up(*ALLOW)
    assert ended.returncode == 1 and ",ADDRESS/32" in ended.stderr and "cost money" in ended.stderr


@ec2_only
def test_ec2_is_removed_from_any_address(cloud):
    assert not cloud.up(*ALLOW, "--check").returncode
    arrange(cloud.make(), {"address": "198.51.100.7/32"})
    ended = cloud.run("down", "--yes")
    assert (ended.returncode, ended.stderr) == (0, "")


@pytest.mark.parametrize("files", [{"after-apply": "exit 1"}, {"after-apply": "kill -INT 0"},
                                   {"broken": "create secret"}], ids=["terraform", "interrupt", "cluster"])
def test_a_run_that_breaks_off_says_what_costs_money_and_what_to_do(cloud, files):
    arrange(cloud, files)
    ended = cloud.up("--allow", "203.0.113.0/24, 192.0.2.0/24", "--yes")
    _, message = ended.stderr.split("cost money until you remove them:\n")
    assert ended.returncode == 1 and ("instances: 2" if isinstance(cloud, Ec2) else "NAT gateways: 1") in message
    assert f"to go on: {cloud.scripts}/up eu-central-1 mill --allow '203.0.113.0/24, 192.0.2.0/24' --yes\n" in message
    assert message.endswith(f"to remove everything: {cloud.scripts}/down eu-central-1 mill\n")

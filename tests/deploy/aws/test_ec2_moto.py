# SPDX-License-Identifier: Apache-2.0
"""The root of deploy/ec2 is applied to moto, read back through AWS's API, and destroyed.

Terraform's provider has fixed waits: ten seconds for an instance, twenty for a disk that is attached."""
import base64
import re
import shutil
import subprocess
import sys

import pytest
import yaml

import moto_account
import terraform
from manifests import ROOT
from moto_account import ACCOUNT, GAPS, REGION, tags

sys.path.insert(0, str(ROOT / "tests" / "compat"))

import versions  # noqa: E402

pytestmark = [pytest.mark.part("systems"), pytest.mark.usefixtures("loopback_only")]

USER_DATA_MAX = 16384  # bytes, before base64
VARIABLES = ("-input=false", "-no-color", "-parallelism=32", f"-var=region={REGION}", "-var=name=mill",
             f'-var=ami_owners=["{ACCOUNT}"]', "-var=ssh_public_key=ssh-ed25519 "
             "AAAAC3NzaC1lZDI1NTE5AAAAIKUDxOcZg2nbL6vaVI0/xL1Kk6zpWUZLbdUVmfJXbXrp mill",
             '-var=client_ranges=["192.0.2.0/24"]', '-var=admin_ranges=["203.0.113.7/32"]')


@pytest.fixture(scope="module")
def account(loopback_only, tmp_path_factory):
    with moto_account.started(tmp_path_factory.mktemp("moto")) as made:
        yield made


def register_image(account, name):
    return account.ask("ec2", "register_image", "ImageId", Name=name, RootDeviceName="/dev/xvda")


def test_a_dry_run_shows_the_real_plan_and_makes_nothing(account, tmp_path):
    for name in ("kubectl", "ssh-keygen"):
        if not shutil.which(name):
            pytest.skip(f"{name} is not installed")
    terraform.program(*terraform.EITHER)
    register_image(account, "debian-12-amd64-20250101-1")
    before = account.contents()
    home = tmp_path / "home"
    own = home / ".config/millrace/ec2-eu-central-1-mill"
    own.mkdir(parents=True)
    (own / "terraform.tfvars").write_text('ami_owners = ["123456789012"]\n')
    ended = subprocess.run(
        [ROOT / "deploy/ec2/up", "eu-central-1", "mill", "--dry-run", "--allow", "192.0.2.0/24"], capture_output=True,
        text=True, check=False, timeout=200,
        env=terraform.environment(HOME=str(home), TF_CLI_ARGS_init=" ".join(terraform.options_of_init()), **account.env))
    assert not ended.returncode, ended.stderr
    assert re.search(r"Plan:\S* \d\d to add, 0 to change, 0 to destroy", ended.stdout)
    assert "    server: 10.64.0.10\n" in ended.stdout, "what is planned is what is rendered"
    assert not list(own.glob("terraform.tfstate*")) and account.contents() == before


def test_apply_creates_the_fleet_and_destroy_leaves_nothing(account, tmp_path):
    root = terraform.Root(tmp_path, "ec2", terraform.EITHER)
    moto_account.work_around(GAPS["ec2"], root.path)
    root.must("init", "-input=false", "-no-color", *terraform.options_of_init())
    image = register_image(account, "debian-12-amd64-20260101-1")
    register_image(account, "debian-11-amd64-20260101-1")
    before = account.contents()

    root.must("apply", "-auto-approve", *VARIABLES, **account.env)
    instances = {tags(one["Tags"])["Name"]: one
                 for one in account.ask("ec2", "describe_instances", "Reservations[].Instances[]")}
    template = account.ask("ec2", "describe_launch_template_versions", "LaunchTemplateVersions[0].LaunchTemplateData",
                           LaunchTemplateName="mill-worker")
    assert {one["ImageId"] for one in (template, *instances.values())} == {image}
    check_instances(account, instances, root.must("output", "-raw", "urls"))
    check_workers(account)
    check_role(account)
    check_access_from_outside(account)
    check_user_data([template["UserData"], *(
        account.ask("ec2", "describe_instance_attribute", "UserData.Value", InstanceId=one["InstanceId"], Attribute="userData")
        for one in instances.values())])
    state = (root.path / "terraform.tfstate").read_text()
    assert not re.search(r"K10[0-9a-f]{8}|PRIVATE KEY|BEGIN ", state), "the state has a secret"

    # As the Cluster Autoscaler would. The plan must not take the worker away, and destroy must.
    account.ask("autoscaling", "set_desired_capacity", AutoScalingGroupName="mill-worker", DesiredCapacity=1)
    root.must("plan", "-out=plan", *VARIABLES, **account.env)
    plan = root.must("show", "-json", "plan")
    assert moto_account.planned_changes(plan) == {}
    check_what_up_reads(plan)

    root.must("destroy", "-auto-approve", *VARIABLES, **account.env)
    assert account.contents() == before


def test_a_fleet_of_release_4_keeps_its_servers_and_disks_when_the_zones_change(tmp_path):
    earlier, current = (terraform.Root(tmp_path / name, "ec2", terraform.EITHER) for name in ("earlier", "current"))
    shutil.rmtree(earlier.path)
    archive = versions.git("archive", versions.numbered(4).commit, "deploy/ec2")
    subprocess.run(["tar", "-x", "-C", tmp_path / "earlier"], input=archive.stdout, check=True)
    for root in earlier, current:
        moto_account.work_around(GAPS["ec2"], root.path)
        root.must("init", "-input=false", f"-backend-config=path={tmp_path}/state", *terraform.options_of_init())

    def run_without(zones, root, *arguments):
        names = ", ".join(f'"{REGION}{zone}"' for zone in zones)
        (root.path / "zones_override.tf").write_text(f'data "aws_availability_zones" "here" {{ exclude_names = [{names}] }}\n')
        root.must(*arguments, *VARIABLES, **account.env)

    def deleted_without(zones, root):
        run_without(zones, root, "plan", "-out=plan")
        changes = moto_account.planned_changes(root.must("show", "-json", "plan"))
        return [address for address, actions in changes.items() if "delete" in actions]

    with moto_account.started(tmp_path) as account:
        register_image(account, "debian-12-amd64-20260101-1")
        run_without("a", earlier, "apply", "-auto-approve")
        assert "aws_ebs_volume.server[0]" in deleted_without("", earlier)
        register_image(account, "debian-12-amd64-20260201-1")
        assert deleted_without("", current) == deleted_without("ab", current) == []


def check_what_up_reads(plan):
    """test_cloud_checks.py has the checks themselves, but only a mock's plan."""
    script = """here=. folder=. is_new=1 spot=false
        . deploy/ec2/checks.sh
        run_terraform() { cat; }
        for name in check_account check_address; do eval "$name"'() { echo "$@"; }'; done
        for name in check_docker check_tls end_checks; do eval "$name() { :; }"; done
        check_run"""
    assert subprocess.check_output(["sh", "-euc", script], input=plan, text=True, cwd=ROOT).splitlines() == [
        "1 on-demand m7i.xlarge,144 m7i.xlarge,3 c7i.xlarge,2", "client_ranges=192.0.2.0/24 admin_ranges=203.0.113.7/32"]


def check_instances(account, instances, urls):
    assert {name: one["PrivateIpAddress"] for name, one in instances.items()} == {
        "mill-server-1": "10.64.0.10", "mill-server-2": "10.64.1.11", "mill-server-3": "10.64.2.12",
        "mill-gateway-1": "10.64.0.20", "mill-gateway-2": "10.64.1.21"}
    for name, one in instances.items():
        assert tags(one["Tags"])["kubernetes.io/cluster/mill"] == "owned"
        assert ("IamInstanceProfile" in one) == ("server" in name)
    addresses = dict(account.ask("ec2", "describe_addresses", "Addresses[].[InstanceId, PublicIp]"))
    assert urls.split(",") == [f"http://{addresses[instances[f'mill-gateway-{n}']['InstanceId']]}:30080" for n in (1, 2)]
    disks = account.ask("ec2", "describe_volumes", "Volumes[?Size==`200` && Encrypted].Attachments[].InstanceId")
    assert sorted(disks) == sorted(instances[f"mill-server-{n}"]["InstanceId"] for n in (1, 2, 3))


def check_workers(account):
    """The Cluster Autoscaler can find the group and grow it from zero; its subnets have no route to the internet."""
    group, = account.ask("autoscaling", "describe_auto_scaling_groups", "AutoScalingGroups")
    assert (group["MinSize"], group["DesiredCapacity"], group["MaxSize"]) == (0, 0, 144)
    assert [one["ProcessName"] for one in group["SuspendedProcesses"]] == ["AZRebalance"]
    assert tags(group["Tags"]).items() >= {
        "k8s.io/cluster-autoscaler/enabled": "true", "k8s.io/cluster-autoscaler/mill": "owned",
        "k8s.io/cluster-autoscaler/node-template/label/millrace/worker": "true",
        "k8s.io/cluster-autoscaler/node-template/taint/millrace/worker": "true:NoSchedule"}.items()
    subnets = group["VPCZoneIdentifier"].split(",")
    assert len(set(account.ask("ec2", "describe_subnets", "Subnets[].AvailabilityZone", SubnetIds=subnets))) == 3
    for subnet in subnets:
        assert account.ask("ec2", "describe_route_tables", "RouteTables[].Routes[].GatewayId",
                           Filters=[{"Name": "association.subnet-id", "Values": [subnet]}]) == ["local"]


def check_role(account):
    role, = account.ask("iam", "list_roles", "Roles[].RoleName")
    read, scale = account.statements(role)
    assert all(re.match(r"\w+:(Describe|Get)", action) for action in read["Action"])
    assert scale["Resource"] == f"arn:aws:autoscaling:{REGION}:{ACCOUNT}:autoScalingGroup:*:autoScalingGroupName/mill-worker"
    assert scale["Condition"] == {"StringEquals": {"aws:ResourceTag/k8s.io/cluster-autoscaler/mill": "owned"}}


def check_access_from_outside(account):
    groups = account.ask("ec2", "describe_security_groups", "SecurityGroups[?starts_with(GroupName, 'mill-')]")
    assert {(group["GroupName"], rule["FromPort"], source["CidrIp"])
            for group in groups for rule in group["IpPermissions"] for source in rule["IpRanges"]} == {
        ("mill-gateway", 30080, "192.0.2.0/24"), ("mill-gateway", 22, "203.0.113.7/32"), ("mill-server", 22, "203.0.113.7/32")}


def check_user_data(encoded):
    """What cloud-init gets: YAML with files and a command, small enough, and every script of it clean."""
    texts = {base64.b64decode(one).decode() for one in encoded}
    assert len(texts) == 1 + 1 + 3  # gateways, workers; each server has its own name and volume
    for text in texts:
        assert text.startswith("#cloud-config\n") and len(text.encode()) < USER_DATA_MAX
        said = yaml.safe_load(text)
        assert set(said) == {"write_files", "runcmd"}
        files = {one["path"]: one for one in said["write_files"]}
        assert all(set(one) == {"path", "content", "permissions"} for one in files.values())
        role = re.search(r'^ROLE="(\w+)"$', files["/etc/millrace/node.env"]["content"], re.MULTILINE)[1]
        assert ("/usr/local/sbin/millrace-usher" in files) == (role == "server")
        assert ("/usr/local/sbin/millrace-spot" in files) == (role == "worker")
        for path, one in files.items():
            assert one["content"].startswith("#") or path.endswith("node.env")
            assert (one["permissions"] == "0755") == path.startswith("/usr/local/sbin/")
            if path.startswith("/usr/local/sbin/") and shutil.which("shellcheck"):
                checked = subprocess.run(["shellcheck", "--shell=sh", "-"], input=one["content"], text=True, check=False,
                                         capture_output=True)
                assert not checked.returncode, checked.stdout
        for unit in said["runcmd"][0][4:]:
            assert f"/etc/systemd/system/{unit}" in files
        if shutil.which("cloud-init"):
            checked = subprocess.run(["cloud-init", "schema", "--config-file", "/dev/stdin"], input=text, text=True,
                                     check=False, capture_output=True)
            assert not checked.returncode, checked.stdout + checked.stderr

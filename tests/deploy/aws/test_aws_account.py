# SPDX-License-Identifier: Apache-2.0
"""deploy/up and deploy/down create and remove the resources of deploy/aws in moto. OpenTofu and the provider are real;
kubectl, helm, docker and the AWS CLI are mocks. moto_account.GAPS lists what is left out.

The provider waits a minute for each new lifecycle rule of a bucket.
"""
import json
import os
import re
import shutil
import subprocess
import sys

import pytest
import yaml

import moto_account
import terraform
from cloud import Cloud
from manifests import ROOT
from moto_account import GAPS, REGION, tags

sys.path.insert(0, str(ROOT / "tests" / "compat"))

import versions  # noqa: E402

pytestmark = [pytest.mark.part("systems"), pytest.mark.usefixtures("loopback_only")]

ADDONS = ("vpc-cni", "kube-proxy", "eks-pod-identity-agent", "coredns", "metrics-server", "aws-ebs-csi-driver",
          "aws-efs-csi-driver")
VARIABLES = ("-input=false", f"-var=region={REGION}", "-var=name=mill", '-var=source_ranges=["203.0.113.0/24"]',
             f"-var-file={REGION}-mill.tfvars")
# EKS creates an Auto Scaling group for each node group. moto only reports a name, so the test creates the groups.
GROUPS_OF_EKS = """
resource "aws_launch_configuration" "of_eks" {
  image_id      = "%s"
  instance_type = "m5.xlarge"
}

resource "aws_autoscaling_group" "of_eks" {
  for_each             = aws_eks_node_group.worker
  name                 = each.value.resources[0].autoscaling_groups[0].name
  launch_configuration = aws_launch_configuration.of_eks.name
  availability_zones   = [local.zones[0]]
  min_size             = 0
  max_size             = 0
  lifecycle {
    ignore_changes = all
  }
}
"""


@pytest.fixture
def account(tmp_path):
    with moto_account.started(tmp_path) as made:
        yield made


def adapt_to_moto(root, account):
    moto_account.work_around(GAPS["aws"], root)
    nodes, head = root / "nodes.tf", 'resource "aws_autoscaling_group_tag" "worker" {\n'
    image = account.ask("ec2", "describe_images", "min(Images[].ImageId)")
    nodes.write_text(nodes.read_text().replace(head, head + "  depends_on = [aws_autoscaling_group.of_eks]\n")
                     + GROUPS_OF_EKS % image)


@pytest.fixture
def cloud(tmp_path, account):
    cloud = Cloud(tmp_path, **terraform.environment(
        TF_CLI_ARGS_init=" ".join(terraform.options_of_init()), REAL_TERRAFORM=terraform.program(*terraform.EITHER),
        PATH=f"{tmp_path}/bin:{os.environ['PATH']}", **account.env))
    root = cloud.tree / "deploy" / "aws"
    adapt_to_moto(root, account)
    (root / "moto_override.tf").write_text('provider "aws" {\n  s3_use_path_style = true\n}\n')
    (root / f"{REGION}-mill.tfvars").write_text(
        'github_repository = "someone/mill"\nmax_workers = 6\naddon_versions = ' + json.dumps(dict.fromkeys(ADDONS, "v1")))
    (cloud.state / "made").touch()
    return cloud


def run_terraform(cloud, *arguments):
    """Terraform alone, on the state that deploy/up keeps."""
    ended = subprocess.run([cloud.env["REAL_TERRAFORM"], f"-chdir={cloud.tree}/deploy/aws", *arguments], capture_output=True,
                           text=True, check=False, timeout=900, env={**cloud.env, "TF_DATA_DIR": str(cloud.own / "data")})
    assert not ended.returncode, ended.stdout[-5000:] + ended.stderr[-5000:]
    return ended.stdout


def plan(cloud, *arguments):
    """Saves a plan in the file `plan`, and returns its changes."""
    run_terraform(cloud, "plan", "-out=plan", *VARIABLES, *arguments)
    return moto_account.planned_changes(run_terraform(cloud, "show", "-json", "plan"))


def apply_release(name, cloud, account, folder):
    """Applies the root of an earlier release, and then restores the current files."""
    root = cloud.tree / "deploy" / "aws"
    folder.mkdir()
    archive = versions.git("archive", next(one.commit for one in versions.versions() if one.name == name), "deploy/aws")
    assert not archive.returncode, archive.stderr
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
    adapt_to_moto(folder / "deploy" / "aws", account)
    current = {file: file.read_text() for file in root.glob("*.tf") if not file.name.endswith("_override.tf")}
    for file in current:
        file.unlink()
    earlier = [shutil.copy(file, root) for file in (folder / "deploy" / "aws").glob("*.tf")]
    run_terraform(cloud, "init", "-input=false")
    run_terraform(cloud, "apply", "-auto-approve", *VARIABLES)
    for file in earlier:
        os.unlink(file)
    for file, text in current.items():
        file.write_text(text)


def deleted(changes):
    """The addresses that a plan deletes or replaces. A changed lifecycle policy is among them; its images stay."""
    return {address for address, actions in changes.items() if "delete" in actions}


def offer(cloud, zones, types, wanted="local.instance_types"):
    """Makes the root see only these zones (letters) and instance types. moto's own offerings are fixed."""
    def block(name, asked):
        return f"""data "aws_ec2_instance_type_offerings" "{name}" {{
          filter {{
            name   = "instance-type"
            values = setunion(["none"], setintersection({asked}, {json.dumps(types)}))
          }}
          filter {{
            name   = "location"
            values = {json.dumps([REGION + zone for zone in zones])}
          }}
        }}\n"""

    (cloud.tree / "deploy/aws/offers_override.tf").write_text(block("here", wanted) + block("pool", "[each.key]"))


def node_groups(account):
    return [account.ask("eks", "describe_nodegroup", "nodegroup", clusterName="mill", nodegroupName=name)
            for name in sorted(account.ask("eks", "list_nodegroups", "nodegroups", clusterName="mill"))]


def replaced_groups(cloud, *arguments):
    return {address.split('"')[1] for address in deleted(plan(cloud, *arguments)) if address.startswith("aws_eks_node_group")}


def file_systems(account):
    """File system -> its mount targets."""
    return {one: set(account.ask("efs", "describe_mount_targets", "MountTargets[].MountTargetId", FileSystemId=one))
            for one in account.ask("efs", "describe_file_systems", "FileSystems[].FileSystemId")}


def test_a_cluster_of_an_earlier_release_keeps_its_file_system_until_the_last_stage(cloud, account, tmp_path):
    apply_release("2", cloud, account, tmp_path / "earlier")
    contents, efs = account.contents(), file_systems(account)
    assert [len(targets) for targets in efs.values()] == [3]
    # deploy/down works without an apply in between.
    assert plan(cloud, "-destroy")["aws_efs_file_system.blobs[0]"] == ["delete"]

    changes = plan(cloud)
    assert changes["aws_s3_bucket.blobs"] == ["create"]
    assert {address.partition(".")[0] for address in deleted(changes)} == {"aws_ecr_lifecycle_policy"}
    run_terraform(cloud, "apply", "plan")
    assert file_systems(account) == efs and account.contents() > contents
    assert plan(cloud, "-var=efs=unmounted") == {}
    check_groups_are_tagged_in_place(cloud)

    run_terraform(cloud, "apply", "-auto-approve", *VARIABLES, "-var=efs=none")
    assert file_systems(account) == {}


def test_a_cluster_of_release_4_keeps_its_subnets_and_nodes_whatever_aws_offers(cloud, account, tmp_path):
    with open(cloud.tree / f"deploy/aws/{REGION}-mill.tfvars", "a", encoding="utf-8") as settings:
        # The names of this pool's groups begin like those of the ordinary workers.
        settings.write('\nspot = true\npools = { worker = { instance_types = ["r6i.xlarge", "r5.xlarge"], max_nodes = 1 } }\n')
    offer(cloud, "bc", ["m5.xlarge", "r5.xlarge"], wanted="var.instance_types")  # that release has no such local
    apply_release("4", cloud, account, tmp_path / "earlier")
    groups, contents = node_groups(account), account.contents()
    assert sorted(group["instanceTypes"] for group in groups) == [["m5.xlarge"]] * 3 + [["r5.xlarge"]] * 2

    offer(cloud, "abc", ["m6i.xlarge", "m5.xlarge", "r6i.xlarge", "r5.xlarge"])
    assert {address.partition(".")[0] for address in plan(cloud)} == {"aws_ecr_repository", "aws_ecr_lifecycle_policy"}
    run_terraform(cloud, "apply", "plan")
    assert node_groups(account) == groups and account.contents() > contents

    # The user's own changes still apply.
    workers = {REGION + zone for zone in "bc"}
    assert replaced_groups(cloud, '-var=instance_types=["m6i.xlarge"]') == {"system", *workers}
    assert replaced_groups(cloud, "-var=spot=false") == workers | {f"worker {zone}" for zone in workers}

    offer(cloud, "a", ["m6i.xlarge"])
    assert plan(cloud) == {}
    with pytest.raises(AssertionError, match="instance_types: none is offered"):
        plan(cloud, '-var=instance_types=["m6i.xlarge"]')
    run_terraform(cloud, "destroy", "-auto-approve", *VARIABLES)
    assert account.ask("eks", "list_clusters", "clusters") == []


def test_up_creates_the_resources_and_down_leaves_only_the_logs(cloud, account):
    before = account.contents()

    ended = cloud.up("--allow", "203.0.113.0/24", "--tls", "--yes")  # to the mock of the CLI, the cluster exists
    assert not ended.returncode, ended.stdout[-5000:] + ended.stderr[-5000:]
    assert "public address" not in ended.stderr, "the networks were not found in the real plan"
    facts = dict(line.split("=", 1) for line in (cloud.own / "facts").read_text().splitlines())
    assert (facts["FILE_SYSTEM"], facts["EFS"]) == ("", "none") and facts["NODES_MAX"] == "9" and facts["CLUSTER"] == "mill"
    assert facts["BLOB_BUCKET"] in (cloud.state / "applied-millrace.yaml").read_text()
    blobs, logs = sorted(account.ask("s3", "list_buckets", "Buckets[].Name"))
    assert facts["BLOB_BUCKET"] == f"s3://{blobs}/blobs/" and file_systems(account) == {}
    check_network(account)
    check_node_groups(account)
    check_bucket(account, blobs, expires_after=[])
    check_bucket(account, logs, expires_after=[21])
    check_roles(account, blobs, logs)
    reordered = ["m5.xlarge", "m7i.xlarge", "m6i.xlarge", "m7a.xlarge", "m6a.xlarge", "m5a.xlarge"]
    assert len(replaced_groups(cloud, f"-var=instance_types={json.dumps(reordered)}")) == 6
    offer(cloud, "bc", ["m5.xlarge"])
    assert plan(cloud) == {}

    account.ask("s3", "delete_bucket_policy", Bucket=blobs)  # it requires TLS, which this server lacks
    account.ask("s3", "put_object", Bucket=blobs, Key="blobs/one", Body=b"a blob")
    ended = cloud.run("down", "--yes")
    assert not ended.returncode, ended.stdout[-5000:] + ended.stderr[-5000:]
    assert account.contents() == before | {("list_buckets", logs)} and logs in ended.stdout


def check_groups_are_tagged_in_place(cloud):
    """Plans the change of tags that the other plans ignore, because moto cannot apply it."""
    nodes = cloud.tree / "deploy/aws/nodes.tf"
    adapted = nodes.read_text()
    nodes.write_text(adapted.replace(" tags, ", " "))
    assert list(plan(cloud).values()) == [["update"]] * 4
    nodes.write_text(adapted)


def check_network(account):
    vpc, = account.ask("ec2", "describe_vpcs", "Vpcs[?!IsDefault].VpcId")
    in_vpc = [{"Name": "vpc-id", "Values": [vpc]}]
    default, = account.ask("ec2", "describe_security_groups", "SecurityGroups", Filters=in_vpc)
    assert not default["IpPermissions"] and not default["IpPermissionsEgress"]
    assert account.ask("ec2", "describe_subnets", "Subnets[].MapPublicIpOnLaunch", Filters=in_vpc) == [False] * 6
    access = account.ask("eks", "describe_cluster", "cluster.resourcesVpcConfig", name="mill")
    assert access["publicAccessCidrs"] == ["203.0.113.0/24"]


def check_node_groups(account):
    """Each zone has an empty group of workers, whose tags describe the nodes of hpa/nodes.yaml to the Cluster Autoscaler."""
    nodes = yaml.safe_load((ROOT / "hpa/nodes.yaml").read_text())["groups"][0]
    template = "k8s.io/cluster-autoscaler/node-template"
    expected = {f"{template}/taint/millrace/worker": "true:NoSchedule",
                f"{template}/resources/ephemeral-storage": "34Gi",
                **{f"{template}/label/{key}": value for key, value in nodes["labels"].items()}}
    groups = node_groups(account)
    system, workers = groups[:3], groups[3:]
    assert [group["scalingConfig"] for group in system] == [{"minSize": 1, "maxSize": 1, "desiredSize": 1}] * 3
    assert [group["subnets"] for group in system] == [group["subnets"] for group in workers]
    assert len({subnet for group in workers for subnet in group["subnets"]}) == len(workers) == 3
    for group in workers:
        assert group["scalingConfig"] == {"minSize": 0, "maxSize": 6, "desiredSize": 0}
        assert group["labels"] == nodes["labels"]
        assert group["taints"] == [{"key": "millrace/worker", "value": "true", "effect": "NO_SCHEDULE"}]
        names = [one["name"] for one in group["resources"]["autoScalingGroups"]]
        assert tags(account.ask("autoscaling", "describe_auto_scaling_groups", "AutoScalingGroups[].Tags[]",
                                AutoScalingGroupNames=names)).items() >= expected.items()


def check_bucket(account, name, expires_after):
    def ask(operation, path):
        return account.ask("s3", operation, path, Bucket=name)

    assert ask("get_public_access_block", "PublicAccessBlockConfiguration.*") == [True] * 4
    assert ask("get_bucket_encryption", "*.Rules[][].ApplyServerSideEncryptionByDefault.SSEAlgorithm") == ["AES256"]
    assert ask("get_bucket_lifecycle_configuration", "Rules[].Expiration.Days") == expires_after
    assert ask("get_bucket_lifecycle_configuration", "Rules[].AbortIncompleteMultipartUpload.DaysAfterInitiation") == [1]
    statement, = json.loads(ask("get_bucket_policy", "Policy"))["Statement"]
    assert (statement["Effect"], statement["Condition"]) == ("Deny", {"Bool": {"aws:SecureTransport": "false"}})
    assert statement["Resource"] == [f"arn:aws:s3:::{name}", f"arn:aws:s3:::{name}/*"]


def check_roles(account, blobs, logs):
    roles = {re.fullmatch(r"mill-(.+)-\w+", one["RoleName"])[1]: one for one in account.ask("iam", "list_roles", "Roles")}
    assert set(roles) == {"cluster", "node", "autoscaler", "ebs", "gateway", "logs", "github-deploy", "github-look"}
    allowed = {name: account.statements(role["RoleName"]) for name, role in roles.items()}
    for name, holder in {"autoscaler": "cluster-autoscaler", "gateway": "millrace-api", "logs": "loki"}.items():
        trust, = roles[name]["AssumeRolePolicyDocument"]["Statement"]
        assert trust["Condition"]["StringEquals"]["aws:RequestTag/kubernetes-service-account"] == holder
    assert [one["Resource"] for one in allowed["gateway"]] == [[f"arn:aws:s3:::{blobs}"], [f"arn:aws:s3:::{blobs}/blobs/*"]]
    assert [one["Resource"] for one in allowed["logs"]] == [f"arn:aws:s3:::{logs}", f"arn:aws:s3:::{logs}/*"]
    scale, = (one for one in allowed["autoscaler"] if "autoscaling:SetDesiredCapacity" in one["Action"])
    assert scale["Condition"] == {"StringEquals": {"aws:ResourceTag/k8s.io/cluster-autoscaler/mill": "owned"}}
    assert [name for name in roles if any("ecr:PutImage" in one["Action"] for one in allowed[name])] == ["github-deploy"]
    assert set(account.ask("iam", "list_attached_role_policies", "AttachedPolicies[].PolicyName",
                           RoleName=roles["node"]["RoleName"])) == {
        "AmazonEKSWorkerNodePolicy", "AmazonEKS_CNI_Policy", "AmazonEC2ContainerRegistryPullOnly"}


def test_a_small_cluster_keeps_its_size_without_the_variable(cloud, account):
    types = '-var=instance_types=["m5.large"]'
    run_terraform(cloud, "init", "-input=false")
    run_terraform(cloud, "apply", "-auto-approve", *VARIABLES, types, "-var=small=true")
    assert sorted(filter(None, (group["labels"].get("millrace/server") for group in node_groups(account)))) == ["broker", "store"]
    assert plan(cloud, types) == {}

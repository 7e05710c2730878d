# SPDX-License-Identifier: Apache-2.0
"""An AWS account in moto, and the changes that a copy of a Terraform root needs to be applied to it.

Use it only under the fixture `loopback_only`. Tests read the account through botocore, not from Terraform's state.
"""
import contextlib
import functools
import json
import os
import re
import shutil
import socket
from typing import NamedTuple

import botocore.config
import botocore.session
import jmespath
import pytest

from harness import Program, Server, free_port

REGION = "eu-central-1"
ACCOUNT = "123456789012"


class Gap(NamedTuple):
    resource: str  # TYPE or TYPE.NAME
    attributes: tuple[str, ...]  # plans ignore these; if there are none, the whole resource is left out
    reason: str


# What moto cannot do, for each root.
GAPS = {
    "aws": (
        Gap("aws_eks_addon", (), "not implemented"),
        Gap("aws_eks_pod_identity_association", (), "not implemented"),
        Gap("aws_eks_access_entry", (), "not implemented"),
        Gap("aws_eks_access_policy_association", (), "not implemented"),
        Gap("aws_iam_role_policy_attachment.pod", (), "moto 5.1 lacks the EBS driver's managed policy"),
        Gap("aws_vpc_security_group_ingress_rule.blobs", (), "a cluster gets no security group"),
        Gap("aws_eks_cluster", ("access_config", "upgrade_policy"), "not stored"),
        Gap("aws_eks_node_group", ("update_config",), "not stored"),
        Gap("aws_eks_node_group", ("tags",), "cannot be changed"),
        Gap("aws_eks_node_group", ("remote_access",), "moto adds an ssh key"),
        Gap("aws_launch_template", ("tag_specifications",), "moto adds the template's own tags"),
    ),
    "ec2": (
        Gap("aws_instance", ("vpc_security_group_ids",), "not reported"),
        Gap("aws_launch_template", ("tag_specifications",), "moto adds the template's own tags"),
    ),
}

# Service, operation, and the JMESPath of the identifiers in its answer: all that the two roots create at the top level.
LISTS = (
    ("ec2", "describe_vpcs", "Vpcs[].VpcId"),
    ("ec2", "describe_subnets", "Subnets[].SubnetId"),
    ("ec2", "describe_route_tables", "RouteTables[].RouteTableId"),
    ("ec2", "describe_security_groups", "SecurityGroups[].GroupId"),
    ("ec2", "describe_internet_gateways", "InternetGateways[].InternetGatewayId"),
    ("ec2", "describe_nat_gateways", "NatGateways[?State!='deleted'].NatGatewayId"),
    ("ec2", "describe_vpc_endpoints", "VpcEndpoints[?State!='deleted'].VpcEndpointId"),
    ("ec2", "describe_addresses", "Addresses[].AllocationId"),
    ("ec2", "describe_instances", "Reservations[].Instances[] | [?State.Name!='terminated'].InstanceId"),
    ("ec2", "describe_volumes", "Volumes[].VolumeId"),
    ("ec2", "describe_key_pairs", "KeyPairs[].KeyName"),
    ("ec2", "describe_launch_templates", "LaunchTemplates[].LaunchTemplateName"),
    ("autoscaling", "describe_auto_scaling_groups", "AutoScalingGroups[].AutoScalingGroupName"),
    ("ecr", "describe_repositories", "repositories[].repositoryName"),
    ("efs", "describe_file_systems", "FileSystems[].FileSystemId"),
    ("eks", "list_clusters", "clusters"),
    ("iam", "list_roles", "Roles[].RoleName"),
    ("iam", "list_instance_profiles", "InstanceProfiles[].InstanceProfileName"),
    ("iam", "list_open_id_connect_providers", "OpenIDConnectProviderList[].Arn"),
    ("logs", "describe_log_groups", "logGroups[].logGroupName"),
    ("s3", "list_buckets", "Buckets[].Name"),
)


class Account:
    def __init__(self, port):
        self.url = f"http://127.0.0.1:{port}"
        self.env = {"AWS_ENDPOINT_URL": self.url, "AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test"}
        self._session = botocore.session.Session()
        for name in "config_file", "credentials_file":
            self._session.set_config_variable(name, os.devnull)
        self.client = functools.cache(self._new_client)

    def _new_client(self, service):
        config = botocore.config.Config(s3={"addressing_style": "path"}, proxies={}, read_timeout=300)
        return self._session.create_client(service, REGION, endpoint_url=self.url, config=config,
                                           aws_access_key_id="test", aws_secret_access_key="test")

    def ask(self, service, operation, path="@", **parameters):
        """The part of an operation's answer that the JMESPath selects."""
        return jmespath.search(path, getattr(self.client(service), operation)(**parameters))

    def contents(self):
        """Pairs of an operation and an identifier that it lists. A new account already has a default network."""
        return {(operation, one) for service, operation, path in LISTS for one in self.ask(service, operation, path)}

    def statements(self, role):
        """The statements of all inline policies of a role."""
        return [statement for name in self.ask("iam", "list_role_policies", "PolicyNames", RoleName=role)
                for statement in self.ask("iam", "get_role_policy", "PolicyDocument.Statement", RoleName=role,
                                          PolicyName=name)]


@contextlib.contextmanager
def started(folder):
    if not shutil.which("moto_server"):
        pytest.skip("moto_server is not installed")
    port = free_port()

    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    command = [shutil.which("moto_server"), "-H", "127.0.0.1", "-p", str(port)]
    env = {**os.environ, "MOTO_IAM_LOAD_MANAGED_POLICIES": "true"}
    server = Server(Program("moto", command, env, str(folder / "moto.log")), listens)
    try:
        server.wait_ready()
        yield Account(port)
    finally:
        server.kill9()


def tags(listed):
    return {one["Key"]: one["Value"] for one in listed}


def planned_changes(plan_json):
    """Address -> actions, for the resources that the output of `show -json PLAN` would change."""
    return {one["address"]: one["change"]["actions"] for one in json.loads(plan_json)["resource_changes"]
            if one["change"]["actions"] != ["no-op"]}


def work_around(gaps, root):
    """Edits the .tf files of a copy of a root, which `terraform fmt` has formatted."""
    for file in root.glob("*.tf"):
        text = file.read_text()
        for gap in gaps:
            kind, _, name = gap.resource.partition(".")
            block = re.compile(rf'^resource "{kind}" "{name or "[a-z_]+"}" {{\n.*?^}}\n', re.MULTILINE | re.DOTALL)
            if gap.attributes:
                text = block.sub(lambda found, gap=gap: _ignoring(found[0], ", ".join(gap.attributes)), text)
            else:
                text = re.sub(rf"(depends_on = .*){re.escape(gap.resource)}[.\w]*, ", r"\1", block.sub("", text))
        file.write_text(text)


def _ignoring(block, attributes):
    if "  lifecycle {\n" not in block:
        block = block.removesuffix("}\n") + "  lifecycle {\n  }\n}\n"
    if "ignore_changes" not in block:
        block = block.replace("  lifecycle {\n", "  lifecycle {\n    ignore_changes = []\n")
    return re.sub(r"ignore_changes *= \[", rf"\g<0>{attributes}, ", block)

# SPDX-License-Identifier: Apache-2.0
"""TLS and --plain-http of deploy/up and deploy/ec2/up. The cluster and cert-manager are mocks; kustomize is real."""
import os
import subprocess
import urllib.parse

import pytest

from certificates import Authority
from cloud import Cloud, Ec2, in_order, roll_out
from manifests import ROOT, Cluster, kubectl

UP = ("--allow", "203.0.113.0/24", "--yes")


def certificate_of(manifests):
    """The gateways' certificate. Checks that they use it, and that each worker calls them by one of its names."""
    cluster = Cluster("cloud", manifests)
    certificate = cluster.get("Certificate", "millrace-api")["spec"]
    assert "MILLRACE_TLS_CERT_FILE" in cluster.pod("millrace-api").env(cluster) and cluster.workers
    assert "MILLRACE_PLAIN_HTTP" not in manifests
    for env in (pod.env(cluster) for pod in cluster.workers):
        for url in map(urllib.parse.urlsplit, (env["MILLRACE_BLOB_URL"], env["MILLRACE_GATEWAY_URL"])):
            assert url.scheme == "https" and url.hostname in certificate["dnsNames"]
        assert env["MILLRACE_TLS_GATEWAY_CA_FILE"]
    return certificate


def is_request_to_fleet(call):
    return call.startswith("curl") and "checkip" not in call


def calls_over_https(cloud, ended):
    assert not ended.returncode, ended.stderr
    calls = cloud.calls()
    requests = [call for call in calls if is_request_to_fleet(call)]
    assert requests and all(" https://" in call and " -k " not in call for call in requests)
    return calls


def names_on_eks(cloud):
    return certificate_of((cloud.state / "applied-millrace.yaml").read_text())["dnsNames"]


@pytest.fixture(scope="module")
def eks(tmp_path_factory):
    cloud = Cloud(tmp_path_factory.mktemp("eks"))
    (cloud.state / "pools").write_text("big:16:6425M:15440m:109875Mi:4:false")
    cloud.ended = cloud.up(*UP, "--python")
    cloud.called = calls_over_https(cloud, cloud.ended)
    return cloud


def test_gateways_on_eks_start_with_a_certificate_for_the_balancer(eks):
    in_order(eks.called, "cert-manager.yaml", "--dry-run=server", ("apply", "service.yaml"), ("apply", "millrace.yaml"),
             "Ready certificate/", ("curl", "mill.elb.test"))
    assert [one["spec"]["type"] for one in eks.applied("service.yaml")] == ["LoadBalancer"]
    assert "mill.elb.test" in names_on_eks(eks)
    assert f"export MILLRACE_TLS_GATEWAY_CA_FILE={eks.own}/authority.pem\n" in eks.ended.stdout
    assert f"--cacert {eks.own}/authority.pem\n" in eks.ended.stdout
    assert eks.ended.stdout.splitlines()[-1].startswith(
        "export MILLRACE_URL=https://mill.elb.test:8080 MILLRACE_TLS_GATEWAY_CA_FILE=$PWD/authority.pem "
        "MILLRACE_API_KEY=")


@pytest.mark.parametrize("outdated_choice", [None, "plain-http"])
def test_a_run_from_another_machine_keeps_tls(eks, outdated_choice):
    for name in ("tls", "facts", "authority.pem"):
        (eks.own / name).unlink()
    if outdated_choice:
        (eks.own / outdated_choice).touch()
    assert not any("cert-manager.yaml" in call for call in calls_over_https(eks, eks.up()))
    assert "mill.elb.test" in names_on_eks(eks)


def test_a_rollout_with_outdated_facts_keeps_tls(eks):
    older, _ = (eks.own / "facts").read_text().split("TLS_NAMES=")
    calls = calls_over_https(eks, roll_out(eks, older + "PLAIN_HTTP=true\n", (eks.own / "images").read_text()))
    assert "https://localhost:" in calls[-1] and {"localhost", "mill.elb.test"} <= set(names_on_eks(eks))


def test_gateways_on_ec2_get_a_certificate_for_their_addresses(tmp_path, stand_ins):
    cloud = Ec2(tmp_path, stand_ins)
    (cloud.state / "broken").write_text("Ready certificate")
    assert "get no certificate" in cloud.up(*UP, "--spot").stderr
    assert not any(is_request_to_fleet(call) for call in cloud.calls())
    (cloud.state / "broken").unlink()
    ended = cloud.up("--yes")
    calls_over_https(cloud, ended)
    certificate = certificate_of(kubectl("kustomize", cloud.own / "manifests").stdout)
    assert certificate["ipAddresses"] == ["198.51.100.1", "198.51.100.2"]
    assert "MILLRACE_URL=https://198.51.100.1:30080,https://198.51.100.2:30080\n" in ended.stdout
    assert f"MILLRACE_TLS_GATEWAY_CA_FILE={cloud.own}/authority.pem\n" in ended.stdout


@pytest.fixture(params=["eks", "ec2"])
def cloud(request, tmp_path, stand_ins):
    return Cloud(tmp_path) if request.param == "eks" else Ec2(tmp_path, stand_ins)


def manifests_of(cloud):
    if isinstance(cloud, Ec2):
        return kubectl("kustomize", cloud.own / "manifests").stdout
    return (cloud.state / "applied-millrace.yaml").read_text()


def check_plain_http(cloud, ended):
    assert not ended.returncode and "https://" not in ended.stdout and "authority" not in ended.stdout, ended.stderr
    requests = [call for call in cloud.calls() if is_request_to_fleet(call)]
    assert requests and all(" http://" in call for call in requests)
    manifests = manifests_of(cloud)
    cluster = Cluster("cloud", manifests)
    assert cluster.pod("millrace-api").env(cluster)["MILLRACE_PLAIN_HTTP"] == "1" and "MILLRACE_TLS_" not in manifests


def test_a_dry_run_shows_the_choice_and_does_not_remember_it(cloud):
    plain, default = (cloud.up(*UP, "--dry-run", *options).stdout for options in (["--plain-http"], []))
    assert "MILLRACE_PLAIN_HTTP" in plain and "kind: Certificate\n" not in plain
    assert "MILLRACE_PLAIN_HTTP" not in default and "kind: Certificate\n" in default
    assert not (cloud.own / "tls").exists()


def test_a_first_run_that_broke_off_goes_on_with_tls(cloud):
    (cloud.state / "after-apply").write_text("exit 1")
    assert cloud.up(*UP).returncode and (cloud.state / "made").exists()
    assert "the checks found no obstacle" in cloud.up("--check").stdout
    assert "kind: Certificate\n" in cloud.up("--dry-run").stdout


def test_a_fleet_goes_from_tls_to_plain_http_and_back_only_on_request(cloud):
    calls_over_https(cloud, cloud.up(*UP))
    check_plain_http(cloud, cloud.up("--yes", "--plain-http"))
    check_plain_http(cloud, cloud.up("--yes"))
    ended = cloud.up("--yes", "--tls")
    assert calls_over_https(cloud, ended) and certificate_of(manifests_of(cloud))
    assert "will serve only HTTPS" in ended.stderr


def test_plain_http_does_not_outlive_its_fleet(cloud):
    check_plain_http(cloud, cloud.up(*UP, "--plain-http"))
    assert not cloud.run("down", "--yes").returncode
    (cloud.state / "made").unlink(missing_ok=True)
    assert "kind: Certificate\n" in cloud.up("--dry-run").stdout


def test_other_machines_keep_plain_http_if_it_was_chosen_and_otherwise_change_nothing(tmp_path):
    cloud = Cloud(tmp_path)
    assert not cloud.up(*UP, "--plain-http").returncode
    older = (cloud.own / "facts").read_text().replace("PLAIN_HTTP=true\n", "")
    images = (cloud.own / "images").read_text()
    check_plain_http(cloud, roll_out(cloud, older + "TLS_NAMES=mill.elb.test\n", images))
    (cloud.own / "plain-http").unlink()
    check_plain_http(cloud, cloud.up())

    (cloud.own / "plain-http").unlink()  # from here on, a fleet of release 0.6.0
    (cloud.state / "applied-millrace.yaml").write_text(manifests_of(cloud).replace("millrace/plain-http: chosen", ""))
    for refused in (roll_out(cloud, older, images), cloud.up("--dry-run"), cloud.up()):
        assert refused.returncode == 1 and "--tls" in refused.stderr and "--plain-http" in refused.stderr
    assert not [call for call in cloud.calls() if is_request_to_fleet(call) or " apply " in call]


def test_the_first_job_verifies_a_real_gateway(fleet, tmp_path, stand_ins, monkeypatch):
    certificate = Authority(tmp_path).issue("gateway", "IP:127.0.0.1")
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", certificate.authority)
    gateway = fleet.start_gateway(MILLRACE_TLS_CERT_FILE=certificate.path, MILLRACE_TLS_KEY_FILE=certificate.key)
    fleet.start_worker()
    Authority(tmp_path, "other")
    (tmp_path / "kubectl").symlink_to(stand_ins / "kubectl")
    (tmp_path / "webhooks").write_text("cert-manager-webhook")

    def first_job(authority):
        (tmp_path / "authority").write_text((tmp_path / authority).read_text())
        script = '. deploy/cloud/tls.sh; trust_gateways "$0"; deploy/first-job "$1"'
        return subprocess.run(["sh", "-euc", script, tmp_path / "saved.pem", gateway.url], cwd=ROOT,
                              capture_output=True, text=True, check=False,
                              env={"PATH": f"{tmp_path}:{os.environ['PATH']}", "STAND_IN_STATE": str(tmp_path)})

    assert "curl: (60)" in first_job("other.pem").stderr
    assert "[[19,22],[43,50]]" in first_job("authority.pem").stdout
    as_printed = {"PATH": os.environ["PATH"], "MILLRACE_TLS_GATEWAY_CA_FILE": str(tmp_path / "saved.pem")}
    assert b"[[19,22],[43,50]]" in subprocess.check_output([ROOT / "deploy/first-job", gateway.url], env=as_printed)

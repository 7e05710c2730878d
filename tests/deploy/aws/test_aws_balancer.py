# SPDX-License-Identifier: Apache-2.0
"""deploy/up, deploy/down and deploy/ci/rollout in an account that creates no load balancer (deploy/aws/balancer.sh)."""
import subprocess

import pytest

from cloud import Cloud, roll_out
from manifests import ROOT

ALLOW = ("--allow", "203.0.113.0/24", "--yes")
PRODUCT = '{"C":[[19,22],[43,50]]}'
FAILED = "Error syncing load balancer: failed to ensure load balancer: "
BLOCKED = (f"{FAILED}OperationNotPermitted: This AWS account currently does not support creating load balancers.\n"
           "\tstatus code: 400")
LOOKS_IN_TEN_MINUTES = 60


@pytest.fixture
def cloud(tmp_path):
    made = Cloud(tmp_path)
    (made.state / "balancer").write_text("refused")
    (made.state / "event").write_text(BLOCKED)
    return made


def requests_of(cloud, ended):
    """The calls of curl to the fleet, in a run that must have got its result."""
    assert not ended.returncode and PRODUCT in ended.stdout, ended.stdout + ended.stderr
    return [call for call in cloud.calls() if call.startswith("curl") and "checkip" not in call]


def certified_names(cloud):
    return [name for one in cloud.applied() if one["kind"] == "Certificate" for name in one["spec"].get("dnsNames", ())]


@pytest.mark.parametrize(("scheme", "options"), [("http", ("--plain-http",)), ("https", ("--python",))])
def test_a_blocked_account_gets_its_result_and_later_its_address(cloud, scheme, options):
    """A tunnel that outlived the script would hold its standard error, and so this test."""
    ended = cloud.up(*ALLOW, *options)
    assert all(f" {scheme}://localhost:45678/" in call for call in requests_of(cloud, ended))
    for words in ("does not support creating load balancers. status code", "AWS Support", "deploy/ec2/up"):
        assert words in ended.stderr
    assert f"millrace-api 8080:8080 >/dev/null &\nexport MILLRACE_URL={scheme}://localhost:8080\n" in ended.stdout
    assert "45678" not in ended.stdout and "did not finish" not in ended.stderr
    assert ("localhost" in certified_names(cloud)) == (scheme == "https")

    older_facts = (cloud.own / "facts").read_text().partition("TLS_NAMES=")[0]
    rollout = roll_out(cloud, older_facts, (cloud.own / "images").read_text())
    assert all(f" {scheme}://" in call for call in requests_of(cloud, rollout))

    (cloud.state / "balancer").write_text("lifted")  # the event stays
    ended = cloud.up()
    assert all(f" {scheme}://mill.elb.test:8080/" in call for call in requests_of(cloud, ended))
    assert f"export MILLRACE_URL={scheme}://mill.elb.test:8080\n" in ended.stdout
    assert "port-forward" not in ended.stdout + ended.stderr
    assert ("mill.elb.test" in certified_names(cloud)) == (scheme == "https")


def run_steps(cloud, steps):
    """Runs functions of balancer.sh on a cluster that has the Service."""
    (cloud.state / "applied-service.yaml").write_text("kind: Service")
    sources = "".join(f'. "$here/deploy/{name}.sh"\n' for name in ("aws/common", "tunnel", "aws/balancer"))
    env = {"here": str(ROOT), "verb": "up", "region": "eu-central-1", "name": "mill", "state": str(cloud.state)}
    return subprocess.run(["sh", "-euc", f"has_tls=\n{sources}{steps}"], env=cloud.env | env, capture_output=True,
                          text=True, check=False)


@pytest.mark.parametrize(("event", "remedy", "is_final"), [
    (BLOCKED, "AWS Support", True),
    (f"{FAILED}TooManyLoadBalancers: Exceeded quota of account", "Delete unused load balancers", True),
    (f"{FAILED}RulesPerSecurityGroupLimitExceeded", "--allow", True),
    (f"{FAILED}AccessDenied: explicit deny in a service control policy", "administrator", True),
    (f"{FAILED}could not find any suitable subnets for creating the ELB", "kubernetes.io/role/elb", True),
    (f"{FAILED}Throttling: Rate exceeded", "describe service", False),
    ("", "describe service", False),
], ids=["blocked", "quota", "rules", "policy", "subnets", "other", "none"])
def test_each_cause_is_named_and_only_one_that_may_pass_is_waited_for(cloud, event, remedy, is_final):
    (cloud.state / "event").write_text(event)
    ended = run_steps(cloud, "await_balancer")
    cause, _, advice = ended.stderr.partition("Remedy:")
    assert not ended.returncode and " ".join(event.split()) in cause and remedy in advice.splitlines()[0]
    assert (sum("get service" in call for call in cloud.calls()) < LOOKS_IN_TEN_MINUTES) == is_final


@pytest.mark.parametrize(("event", "looks"), [("Throttling: Rate exceeded", 12), ("AccessDenied", 3)])
def test_an_error_is_shown_once_and_a_balancer_that_comes_after_it_is_used(cloud, event, looks):
    (cloud.state / "event").write_text(event)
    (cloud.state / "balancer").write_text(str(looks))
    ended = run_steps(cloud, 'await_balancer; echo "$balancer"')
    assert (ended.stdout, ended.stderr) == (f"deploy/up: no load balancer yet: {event}\nmill.elb.test\n", "")


def test_a_balancer_that_is_not_in_the_certificate_is_not_used(cloud):
    (cloud.state / "balancer").unlink()
    (cloud.state / "authority.pem").write_text("the authority")
    cloud.env["CURL_CA_BUNDLE"] = str(cloud.state / "authority.pem")
    ended = run_steps(cloud, 'has_tls=1 balancer=; find_gateway; echo "$url"')
    assert ended.stdout == "https://localhost:45678\n"


def test_a_tunnel_that_fails_ends_the_run_with_its_error_and_what_is_billed(cloud):
    (cloud.state / "tunnel").write_text("Forwarding from 127.0.0.1:1111 -> 8080\n")  # of an earlier run
    (cloud.state / "tunnel-error").write_text("pods/portforward is forbidden")
    ended = run_steps(cloud, "begin_billed_steps true; find_gateway")
    assert ended.returncode == 1
    assert all(words in ended.stderr for words in ("is forbidden", "reaches no gateway", "did not finish"))


@pytest.mark.parametrize(("balancer", "status"), [("refused", 0), ("0", 1)])
def test_down_removes_a_finalizer_only_from_a_service_without_a_balancer(cloud, balancer, status):
    for name, text in {"applied-service.yaml": "kind: Service", "finalizer": "", "balancer": balancer}.items():
        (cloud.state / name).write_text(text)
    ended = cloud.make().run("down", "--yes")
    assert ended.returncode == status, ended.stderr
    assert (cloud.state / "finalizer").exists() == (cloud.state / "made").exists() == bool(status)


@pytest.mark.part("systems")
def test_a_real_api_server_gives_the_services_newest_warning(api_server):
    def add_event(name, second, about="millrace-api", **fields):
        api_server.apply({"apiVersion": "v1", "kind": "Event", "metadata": {"name": name, "namespace": "millrace"},
                          "involvedObject": {"kind": "Service", "name": about, "namespace": "millrace"},
                          "lastTimestamp": f"2020-01-01T00:00:0{second}Z", "type": "Warning",
                          "reason": "SyncLoadBalancerFailed", "message": name, **fields})

    def read_error():
        return api_server.run("sh", "-euc", '. "$0"; read_balancer_error', ROOT / "deploy/aws/balancer.sh").stdout

    api_server.kubectl("create", "namespace", "millrace")
    assert read_error() == ""
    add_event("a-newest", 2, message=BLOCKED)
    add_event("b-older", 1)
    add_event("c-normal", 3, type="Normal")
    add_event("d-other-service", 3, about="other")
    add_event("e-endpoints", 3, reason="FailedToUpdateEndpointSlices")
    assert read_error().split() == BLOCKED.split()

# SPDX-License-Identifier: Apache-2.0
"""Buckets in the manifests, in Compose and in the playbook: workers reach a gateway, only gateways have credentials."""
import json
import shutil
import subprocess
import urllib.parse

import pytest
import yaml

from manifests import ROOT, Cluster, build, settings
from network_policies import ANYBODY, API, DENIED, METADATA, WORKER, End, allows
from schemas import faults

POD_IDENTITY = End(address="169.254.170.23")
COMPONENTS = ("buckets", "blob-bucket-switch", "blob-bucket")


def render(overlay, *components):
    built = build(overlay, [ROOT / name if "/" in name else ROOT / "k8s/components" / name for name in components])
    assert not built.returncode, built.stderr
    return Cluster(overlay, built.stdout)


def volume_at(pod, path):
    mount, = (one for one in pod.container["volumeMounts"] if f"{path}/".startswith(one["mountPath"] + "/"))
    volume, = (one for one in pod.spec["volumes"] if one["name"] == mount["name"])
    return volume


@pytest.fixture(scope="module", ids="-".join,
                params=[*(("eks", name) for name in COMPONENTS), ("local", "blob-bucket"), ("ec2", "blob-bucket"),
                        ("eks", "programs", "blob-bucket"), ("eks", "blob-bucket", "programs"),
                        ("eks", "blob-bucket", "hpa/components/scaledjob")])
def fleet(request):
    cluster = render(*request.param)
    cluster.component, = set(request.param) & set(COMPONENTS)
    return cluster


def test_only_gateways_have_credentials_and_the_list(fleet):
    gateway = fleet.pod("millrace-api")
    assert [pod for pod in fleet.pods if pod.spec.get("serviceAccountName") == "millrace-api"] == [gateway]
    listed = volume_at(gateway, gateway.env(fleet)["MILLRACE_BUCKETS_FILE"])["configMap"]["name"]
    assert json.loads(fleet.get("ConfigMap", listed)["data"]["buckets.json"]) == []
    assert {name for name in gateway.env(fleet) if name not in settings()} == {"AWS_ACCESS_KEY_ID",
                                                                               "AWS_SECRET_ACCESS_KEY"}
    for pod in fleet.workers:
        assert all(name in settings() and "BUCKET" not in name for name in pod.env(fleet))
    ours = [one for one in fleet.objects if one["kind"] in ("ServiceAccount", "ConfigMap", "NetworkPolicy")
            and one["metadata"]["name"].startswith("millrace")]
    assert {one["metadata"]["namespace"] for one in ours} == {fleet.namespace}


def test_workers_reach_gateways_and_both_reach_s3(fleet):
    for pod in fleet.workers:
        url = urllib.parse.urlsplit(pod.env(fleet)["MILLRACE_GATEWAY_URL"])
        assert url.port == fleet.get("Service", url.hostname)["spec"]["ports"][0]["port"]
        assert "medium" not in volume_at(pod, "/tmp")["emptyDir"]
    opened = {(WORKER, API, 8080), (WORKER, ANYBODY, 443), (API, ANYBODY, 443)}
    assert {one for one in DENIED if allows(fleet, *one)} == opened
    assert allows(fleet, API, POD_IDENTITY, 80)
    assert not allows(fleet, WORKER, POD_IDENTITY, 80) and not allows(fleet, API, METADATA, 80)


def test_the_volume_is_mounted_by_all_by_gateways_or_by_nobody(fleet, made_secrets):
    gateway = fleet.pod("millrace-api")
    mounting = [pod for pod in [gateway, *fleet.workers]
                if set(volume_at(pod, pod.env(fleet)["MILLRACE_BLOB_DIR"])) != {"name", "emptyDir"}]
    assert mounting == {"buckets": [gateway, *fleet.workers], "blob-bucket-switch": [gateway],
                        "blob-bucket": []}[fleet.component]
    assert bool(fleet.all("PersistentVolumeClaim")) == bool(mounting)
    assert ("MILLRACE_BLOB_BUCKET" in gateway.env(fleet)) == (fleet.component != "buckets")
    for pod in fleet.workers:
        assert ("MILLRACE_BLOB_URL" in pod.env(fleet)) == (pod not in mounting)
        if pod not in mounting:
            path = pod.env(fleet)["MILLRACE_BLOB_KEY_FILE"]
            secret = volume_at(pod, path)["secret"]
            assert secret["items"] == [{"key": "worker", "path": path.rpartition("/")[2]}]
            assert made_secrets[secret["secretName"]]["worker"]


def test_only_the_switch_replaces_all_gateways_at_once(fleet):
    strategy = fleet.get("Deployment", "millrace-api")["spec"]["strategy"]["rollingUpdate"]
    assert strategy["maxUnavailable"] == ("100%" if fleet.component == "blob-bucket-switch" else 0)


def test_the_objects_match_their_schemas():
    assert not [fault for one in render("eks", "blob-bucket", "https-blobs").objects
                if "cert-manager" not in one["apiVersion"] for fault in faults(one)]


@pytest.mark.parametrize("components", [("buckets", "https"), ("blob-bucket", "https-blobs")])
def test_with_https_workers_trust_the_gateways(components):
    cluster = render("eks", *components)
    names = cluster.get("Certificate", "millrace-api")["spec"]["dnsNames"]
    for pod in cluster.workers:
        env = pod.env(cluster)
        url = urllib.parse.urlsplit(env["MILLRACE_GATEWAY_URL"])
        assert url.scheme == "https" and url.hostname in names
        assert env.get("MILLRACE_BLOB_URL") == (url.geturl() if "blob-bucket" in components else None)
        assert volume_at(pod, env["MILLRACE_TLS_GATEWAY_CA_FILE"])["secret"]["secretName"] == "millrace-api-tls"


def compose(*files):
    """Service -> (variables, mount point -> source), merged by Compose's rules."""
    services, volumes = {}, set()
    for document in (yaml.safe_load((ROOT / file).read_text()) for file in files):
        volumes |= set(document["volumes"])
        for name, service in document["services"].items():
            env, mounts = services.setdefault(name, ({}, {}))
            env.update(service.get("environment", {}))
            mounts.update(one.split(":")[1::-1] for one in service.get("volumes", ()) if one.split(":")[0] in volumes)
    return services


def test_compose_gives_workers_a_gateway_and_a_disk_but_no_credentials():
    services = compose("compose.yaml", "docker/buckets.yaml", "docker/blob-bucket.yaml")
    variables, mounts = services["api"]
    assert "AWS_SECRET_ACCESS_KEY" in variables
    assert all(name in settings() for name in variables if not name.startswith("AWS_"))
    for name in "worker", "worker-python":
        env, own = services[name]
        assert set(env) - set(settings()) == {"TMPDIR"} and env["TMPDIR"] in own
        assert env["MILLRACE_GATEWAY_URL"] == env["MILLRACE_BLOB_URL"] == "http://door:8080"
        assert own["/var/lib/millrace/blobs"] != mounts["/var/lib/millrace/blobs"]


@pytest.mark.skipif(not shutil.which("ansible-playbook"), reason="ansible-playbook is not installed")
@pytest.mark.parametrize(("gateway", "wanted"), [
    ({}, set()),
    ({"buckets_file": "buckets.json", "gateway_settings": {"AWS_ACCESS_KEY_ID": "id"}}, {"MILLRACE_GATEWAY_URL"}),
    ({"gateway_settings": {"MILLRACE_BLOB_BUCKET": "s3://b/p/"}}, {"MILLRACE_BLOB_URL", "MILLRACE_BLOB_KEY_FILE"})])
def test_the_playbook_derives_the_settings_of_workers_with_a_shared_directory(tmp_path, gateway, wanted):
    inventory = {"all": {"vars": {"ansible_connection": "local", "shares_directory": True}},
                 "gateways": {"hosts": {"api": gateway}}, "workers": {"hosts": {"worker": {}}}}
    role = ROOT / "deploy/hosts/roles/millrace"
    (tmp_path / "roles/settings/tasks").mkdir(parents=True)
    (tmp_path / "roles/settings/defaults").symlink_to(role / "defaults")
    host = "{{ inventory_hostname }}"
    template = {"src": f"{role}/templates/{host}.env.j2", "dest": f"{tmp_path}/{host}"}
    files = {"hosts.yml": inventory, "site.yml": [{"hosts": "all", "gather_facts": False, "roles": ["settings"]}],
             "roles/settings/tasks/main.yml": [{"template": template}]}
    for name, content in files.items():
        (tmp_path / name).write_text(json.dumps(content))
    played = subprocess.run(["ansible-playbook", "-i", "hosts.yml", "site.yml"], cwd=tmp_path, capture_output=True,
                            text=True, check=False, stdin=subprocess.DEVNULL)
    assert not played.returncode, played.stdout + played.stderr
    api, worker = (dict(line.split("=", 1) for line in (tmp_path / name).read_text().splitlines()[1:])
                   for name in ("api", "worker"))
    assert set(worker) == {"MILLRACE_BLOB_DIR", "MILLRACE_GRACE_SECONDS", *wanted}
    assert gateway.get("gateway_settings", {}).items() <= api.items()
    assert ("MILLRACE_BUCKETS_FILE" in api) == ("buckets_file" in gateway)

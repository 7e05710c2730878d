# SPDX-License-Identifier: Apache-2.0
"""What the chart's values do, and which ones it refuses. test_helm_install.py has what needs a cluster."""
import json
import re

import pytest
import yaml

from harness import kinds
from helm import BLOB_BUCKET, BUILTIN, CHART, RESIDENT, chart, template
from manifests import ROOT
from network_policies import API, BROKER, KEDA, OTHER, WORKER, End, allows, allows_on_eks

KINDS = kinds()
PYTHON = {"python": {"enabled": True}}
OWN_SERVERS = {"rabbitmq": {"embedded": False, "existingSecret": "own-broker", "vhost": "jobs"},
               "redis": {"embedded": False, "existingSecret": "own-store"},
               "keys": {"existingSecret": "own-keys"}, "tls": {"caSecret": "own-ca"}}
INGRESS = {"host": "jobs.example.com"}
TLS_INGRESS = {**INGRESS, "tlsSecret": "jobs"}
PROXIES = {"settings": {"MILLRACE_TRUSTED_PROXIES": "10.2.0.0/16"}}


def refusal(values, **options):
    done = template(values, **options)
    assert done.returncode, "the values were accepted"
    return done.stderr


def test_without_a_cluster_the_output_is_repeatable_and_has_no_secret():
    first, second = (template({}, "team").stdout for _ in range(2))
    assert first == second and "kind: Secret" not in first
    assert "deploy/secrets --worker-key team" in first


@pytest.mark.parametrize("namespace", ["team", "123", "no"])
def test_two_releases_share_no_object(namespace):
    def names(cluster):
        return {(one["kind"], one["metadata"].get("namespace"), one["metadata"]["name"]) for one in cluster.objects}

    values = {**PYTHON, **OWN_SERVERS, "blobs": {"bucket": BLOB_BUCKET}, "ingress": TLS_INGRESS, "workers": RESIDENT}
    ours = chart(values, namespace)
    assert not names(ours) & names(chart(values))
    assert {place for _, place, _ in names(ours)} == {namespace, None}
    assert not re.search(r'[".-]default[".](?!:)', json.dumps(ours.objects).replace('\\"default\\"', ""))
    assert {pod.spec["priorityClassName"] for pod in ours.pods} == {
        one["metadata"]["name"] for one in ours.all("PriorityClass")}


def test_own_servers_replace_the_embedded_ones():
    cluster = chart({**PYTHON, **OWN_SERVERS})
    assert not cluster.all("StatefulSet")
    assert not re.search(r'"(millrace-store|millrace-api-keys)"', json.dumps(cluster.objects))
    access = cluster.get("TriggerAuthentication", "millrace-broker")["spec"]
    assert {ref["parameter"]: ref["name"] for ref in access["secretTargetRef"]} == {
        "host": "own-broker", "username": "own-broker", "password": "own-broker", "ca": "own-ca"}
    tls, = access["configMapTargetRef"]
    assert (tls["parameter"], cluster.get("ConfigMap", tls["name"])["data"][tls["key"]]) == ("tls", "enable")
    assert {one["spec"]["triggers"][0]["metadata"]["vhostName"] for one in cluster.all("ScaledObject")} == {"jobs"}
    for server in OTHER, End(address="10.1.2.3"):
        assert all(allows(cluster, pod, server, port) for pod in (API, WORKER) for port in (5671, 5672, 6379, 6380))
        assert not allows(cluster, WORKER, server, 22)


def test_a_kind_replaces_the_common_values_of_workers():
    common = {"slots": 4, "maxReplicas": 30, "nodeSelector": {"pool": "workers"},
              "tolerations": [{"key": "pool", "operator": "Exists"}]}
    own = {"slots": 16, "minReplicas": 2, "nodeSelector": {"size": "large"}, "tolerations": [], "memoryMax": "1G",
           "resources": {"limits": {"cpu": 16}}}
    cluster = chart({**PYTHON, "workers": {**common, "kinds": {"run": own}}})
    assert {pod.kind for pod in cluster.workers} == set(KINDS)
    for pod in cluster.workers:
        wanted = common | own if pod.kind == "run" else common
        scaler = cluster.get("ScaledObject", pod.name)["spec"]
        jobs, slots = (trigger["metadata"] for trigger in scaler["triggers"])
        assert {pod.env(cluster)["MILLRACE_SLOTS"], jobs["value"], slots["targetValue"],
                scaler["advanced"]["scalingModifiers"]["target"]} == {str(wanted["slots"])}
        assert (scaler["minReplicaCount"], scaler["maxReplicaCount"]) == (wanted.get("minReplicas", 0), 30)
        assert pod.spec["nodeSelector"] == wanted["nodeSelector"]
        assert pod.own_tolerations == wanted["tolerations"]
    python = cluster.pod("millrace-worker-run")
    assert (python.container["resources"], python.env(cluster)["MILLRACE_MEMORY_MAX"]) == (own["resources"], "1G")


def test_values_that_lack_builtin_and_resident_render_as_the_defaults():
    assert chart({"workers": {"builtin": None, "resident": None}}).objects == chart({}).objects


def test_builtin_replaces_the_common_values_and_ignores_those_of_its_kinds():
    cluster = chart({**PYTHON, "image": {"tag": "0.10.0"}, "workers": {
        "maxReplicas": 30, "nodeSelector": {"pool": "workers"}, "builtin": {"enabled": True, "slots": 2},
        "kinds": {"matrix": {"maxReplicas": 9, "nodeSelector": {"size": "large"}}},
        "pools": {"large": {"byName": True}}}})
    scalers = {one["metadata"]["name"]: one["spec"] for one in cluster.all("ScaledObject")}
    assert set(scalers) == {pod.name for pod in cluster.workers}
    assert {pod.kind: pod.env(cluster)["MILLRACE_SLOTS"] for pod in cluster.workers} == {
        "builtin": "2", "command": "1", "run": "1", "run-large": "1"}
    scaler = scalers["millrace-worker-builtin"]
    assert (scaler["maxReplicaCount"], scaler["advanced"]["scalingModifiers"]["target"]) == (30, "2")
    assert cluster.pod("millrace-worker-builtin").spec["nodeSelector"] == {"pool": "workers"}


@pytest.mark.parametrize(("workers", "slot", "of_resident"), [
    ({"kinds": {"hash": {"memoryMax": "3G"}, "command": {"memoryMax": "9G"}}}, "3G", "3584Mi"),
    ({"kinds": {"matrix": {"memoryMax": "900M"}}}, "1536M", "2Gi"),
    ({"builtin": {"enabled": True, "memoryMax": "256M"}}, "256M", "768Mi"),
    ({"resident": {"enabled": True, "resources": {"limits": {"memory": "5Gi"}}}}, "2560M", "5Gi"),
    ({"resident": {"enabled": True, "resources": {"requests": {"memory": "4Gi"}}}}, "2560M", "4Gi"),
])
def test_the_memory_of_a_shared_slot_and_of_the_resident(workers, slot, of_resident):
    cluster = chart({"workers": RESIDENT | workers})
    builtin, resident = (cluster.pod(f"millrace-worker-{name}") for name in ("builtin", "resident"))
    assert {pod.env(cluster)["MILLRACE_MEMORY_MAX"] for pod in (builtin, resident)} == {slot}
    assert resident.container["resources"] == {"requests": {"cpu": "10m", "memory": of_resident},
                                               "limits": {"cpu": "1", "memory": of_resident}}


@pytest.mark.parametrize("own", [{}, {"nodeSelector": {"pool": "system"}, "tolerations": [{"key": "system"}]}])
def test_the_resident_has_neither_the_nodes_nor_the_size_of_the_workers(own):
    cluster = chart({"settings": {"MILLRACE_MEMORY_TOTAL": "11G"}, "scaling": {"keda": False}, "workers": {
        **BUILTIN, "slots": 4, "fixedReplicas": 3, "resources": {"requests": {"ephemeral-storage": "8Gi"}},
        "nodeSelector": {"pool": "workers"}, "tolerations": [{"key": "workers"}],
        "resident": {"enabled": True, **own}}})
    assert {pod.kind: pod.owner["spec"]["replicas"] for pod in cluster.workers} == {
        "builtin": 3, "command": 3, "resident": 1}
    pod = cluster.pod("millrace-worker-resident")
    assert (pod.spec.get("nodeSelector"), pod.own_tolerations) == (own.get("nodeSelector"), own.get("tolerations", []))
    assert pod.env(cluster)["MILLRACE_SLOTS"] == "1" and "MILLRACE_MEMORY_TOTAL" not in pod.env(cluster)
    assert pod.container["resources"]["requests"]["ephemeral-storage"] == "8Gi"


def test_images_come_from_the_registry():
    cluster = chart({**PYTHON, "image": {"registry": "example.org:5000/team/", "tag": "v7", "pullSecrets": ["pull"]}})
    assert {pod.container["image"] for pod in [cluster.pod("millrace-api"), *cluster.workers]} == {
        f"example.org:5000/team/millrace-{name}:v7" for name in ("api", "worker", "worker-image", "worker-python")}
    assert all(pod.spec["imagePullSecrets"] == [{"name": "pull"}] for pod in cluster.pods)


def test_settings_reach_the_pods_in_the_form_that_the_programs_read():
    given = {"MILLRACE_UPLOAD_MAX": 10_000_000_000, "MILLRACE_LOSSES_MAX": 0, "MILLRACE_LOG": "debug",
             "MILLRACE_TIMEOUT_SECONDS": 60, "MILLRACE_CONNECTIONS_MAX": 64, "MILLRACE_PACKAGES_CACHE_MAX": "1G",
             "MILLRACE_POD_COST_SECONDS": 9}
    cluster = chart({**PYTHON, "settings": given, "timeLimitSeconds": 7200})
    for pod in cluster.pod("millrace-api"), *cluster.workers:
        env = pod.env(cluster)
        assert {name: env[name] for name in given} == {name: str(value) for name, value in given.items()}
        assert env["MILLRACE_TIMEOUT_MAX_SECONDS"] == "7200"
    for pod in cluster.workers:
        assert (pod.env(cluster)["MILLRACE_GRACE_SECONDS"], pod.spec["terminationGracePeriodSeconds"]) == ("7200", 7230)


def test_the_default_horizon_is_that_of_the_gateway():
    default = re.search(r'"MILLRACE_SCALE_HORIZON_SECONDS", \d+, \d+, "(\d+)"',
                        (ROOT / "common/settings.def").read_text())[1]
    cluster = chart({})
    assert cluster.pod("millrace-api").env(cluster)["MILLRACE_SCALE_HORIZON_SECONDS"] == default


@pytest.mark.parametrize(("change", "replaced"), [
    ({"settings": {"MILLRACE_LOG": "debug"}}, {"gateway", *KINDS}),
    ({"timeLimitSeconds": 60}, {"gateway", *KINDS}),
    ({"commands": {"sort": {"argv": ["/bin/sort"]}}}, {"gateway", "command"}),
    ({"python": {"enabled": True, "environments": {"sh": {"interpreter": "/bin/sh"}}}}, {"gateway", "run"}),
    ({"buckets": [{"prefix": "s3://photos/", "access": "read"}]}, {"gateway"}),
    ({"blobs": {"bucket": {**BLOB_BUCKET, "region": "eu-west-1"}}}, {"gateway"}),
    ({"scaling": {"horizonSeconds": 30}}, {"gateway"}),
    ({"workers": {"maxReplicas": 9}}, set()),
])
def test_a_change_replaces_the_pods_that_read_it(change, replaced):
    values = {**PYTHON, "blobs": {"bucket": BLOB_BUCKET}}
    before, after = chart(values), chart(values | change)
    assert {pod.kind for pod in after.pods
            if pod.owner["spec"]["template"] != before.pod(pod.name).owner["spec"]["template"]} == replaced


def test_the_chart_knows_the_names_of_all_settings():
    table = re.sub(r"#ifdef.*?#endif", "", (ROOT / "common/settings.def").read_text(), flags=re.DOTALL)
    names = re.findall(r'^SETTING\(.*?"(\w+)"', table, re.MULTILINE)
    assert (CHART / "setting-names.txt").read_text().split() == sorted(names)


def test_a_pod_has_its_settings_without_a_config_map_that_an_upgrade_changes():
    cluster = chart({"settings": {"MILLRACE_READY_FILE": "/tmp/$(a)", "MILLRACE_POD_NAME": "a"}})
    for pod in cluster.pod("millrace-api"), *cluster.workers:
        env = pod.env(cluster)
        assert "envFrom" not in pod.container and len(env) == len(pod.container["env"])
        assert env["MILLRACE_READY_FILE"] == "/tmp/$$(a)"


def test_on_eks_the_policy_for_s3_does_not_block_private_servers():
    cluster = chart({**OWN_SERVERS, "blobs": {"bucket": BLOB_BUCKET}})
    for address in "10.1.2.3", "100.64.1.2", "172.31.1.2", "192.168.1.2":
        assert all(allows_on_eks(cluster, pod, address, port) for pod in (API, WORKER) for port in (5671, 6379))
        assert not allows_on_eks(cluster, API, address, 443)


def test_dns_on_the_node_is_opened_by_its_address():
    addresses = ["172.20.0.10", "fd00::a"]
    cluster = chart({"networkPolicy": {"dnsAddresses": addresses}, "blobs": {"bucket": BLOB_BUCKET}})
    assert all(allows_on_eks(cluster, pod, address, 53) for pod in (API, WORKER, BROKER) for address in addresses)
    assert not allows(cluster, API, End(address="172.20.0.11"), 53)


def test_argo_cd_does_not_prune_the_blobs():
    claim = chart({}).get("PersistentVolumeClaim", "millrace-blobs")
    assert claim["metadata"]["annotations"]["argocd.argoproj.io/sync-options"] == "Prune=false"


@pytest.mark.parametrize(("values", "limit"), [
    ({}, "2G"), ({"workers": {"slots": 16}}, "8G"), ({"settings": {"MILLRACE_BLOB_CACHE_MAX": "50G"}}, "50G"),
])
def test_with_a_bucket_the_cache_of_workers_is_limited(values, limit):
    cluster = chart({"blobs": {"bucket": BLOB_BUCKET}, **values})
    assert {pod.env(cluster).get("MILLRACE_BLOB_CACHE_MAX") for pod in cluster.workers} == {limit}


@pytest.mark.parametrize(("values", "limit", "volume"), [
    ({}, "4G", "16Gi"),
    ({"settings": {"MILLRACE_DATA_CACHE_MAX": "0.5TiB"}}, "0.5TiB", "524Gi"),
    ({"settings": {"MILLRACE_DATA_CACHE_MAX": 10**10}}, "10000000000", "22Gi"),
])
def test_the_cache_of_data_fits_into_its_volume(values, limit, volume):
    cluster = chart({**PYTHON, **values})
    [pod] = (pod for pod in cluster.workers if pod.env(cluster)["MILLRACE_KINDS"] == "run")
    assert pod.env(cluster).get("MILLRACE_DATA_CACHE_MAX") == limit
    assert {"name": "tmp", "emptyDir": {"sizeLimit": volume}} in pod.spec["volumes"]


def test_without_keda_it_fails_or_runs_a_fixed_number_of_workers():
    assert re.search("has no KEDA.*helm install keda.*scaling.keda=false", refusal({}, apis=()), re.DOTALL)
    cluster = chart({"scaling": {"keda": False}, "workers": {"kinds": {"spin": {"fixedReplicas": 0}}}}, apis=())
    assert not [one for one in cluster.objects if "keda" in one["apiVersion"]]
    assert {pod.kind: pod.owner["spec"]["replicas"] for pod in cluster.workers} == {
        "matrix": 1, "hash": 1, "spin": 0, "image": 1, "command": 1}


def test_network_policies_follow_the_values():
    cluster = chart({"scaling": {"kedaNamespace": "others"}})
    assert allows(cluster, OTHER, BROKER, 15672) and allows(cluster, OTHER, API, 9090)
    assert not allows(cluster, KEDA, BROKER, 15672)
    builder = {"enabled": True, "environments": {"builder": {"uv": "/usr/local/bin/uv"}}}
    assert chart({"python": builder}).get("NetworkPolicy", "millrace-programs-to-web")
    assert not chart({**OWN_SERVERS, "networkPolicy": {"enabled": False}}).all("NetworkPolicy")


@pytest.mark.parametrize(("values", "words"), [
    ({"worker": {}}, "worker"),
    ({"workers": {"maxReplica": 3}}, "maxReplica"),
    ({"workers": {"kinds": {"matrx": {"memoryMax": "1G"}}}}, "matrx"),
    ({"workers": {"kinds": {"run": {"resources": {"limit": {}}}}}}, "limit"),
    ({"workers": {"resources": {"limits": {"memroy": "1Gi"}}}}, "memroy"),
    ({"workers": {"slots": 0}}, "slots"),
    ({"python": {"enabled": "yes"}}, "enabled"),
    ({"settings": {"LOG": "debug"}}, "LOG"),
    ({"settings": {"MILLRACE_LOG": "debug", "MILLRACE_LOGG": "debug"}}, "has no setting MILLRACE_LOGG, so"),
    ({"networkPolicy": {"dnsAddresses": ["10.0.0.10/32"]}}, "dnsAddresses"),
    ({"ingress": {"host": "https://jobs.example.com"}}, "host"),
    ({"blobs": {"bucket": {"url": "blobs"}}}, "url"),
    ({"blobs": {"bucket": {"url": "s3://b/p/"}}}, "needs blobs.bucket.region"),
    ({"redis": {"embedded": False}}, "set redis.existingSecret"),
    ({"rabbitmq": {"embedded": False}}, "set rabbitmq.existingSecret"),
    ({"rabbitmq": {"vhost": "jobs"}}, "only the vhost /"),
    ({"workers": {"kinds": {"hash": {"minReplicas": 5}}}}, "minReplicas of the kind hash"),
    ({"workers": {"builtin": {"enabled": True, "minReplicas": 5}}}, "minReplicas of the set workers.builtin"),
    ({"workers": {**BUILTIN, "kinds": {"image": None}}}, "set workers.kinds.image.memoryMax to restore it"),
    ({"scaling": {"formula": False}}, "formula"),
    ({"workers": {"resident": {"enabled": True}}}, "set workers.builtin.enabled=true"),
    ({"workers": {**BUILTIN, "resident": {"enabled": True, "slots": 2}}}, "slots"),
    ({"settings": {"MILLRACE_RESIDENT": True}}, "see the value workers.resident"),
    ({"settings": {"MILLRACE_SLOTS": 4}}, "see the value workers"),
    ({"settings": {"MILLRACE_TIMEOUT_MAX_SECONDS": 9000}}, "see the value timeLimitSeconds"),
])
def test_wrong_values_are_refused(values, words):
    assert words in refusal(values)


def service(kind, annotations=None):
    return {"gateway": {"service": {"type": kind, "annotations": annotations or {}}}}


def plain_http_of(values):
    env = chart(values).pod("millrace-api").container["env"]
    return [one["value"] for one in env if one["name"] == "MILLRACE_PLAIN_HTTP"]


@pytest.mark.parametrize("values", [
    {}, {"ingress": TLS_INGRESS}, service("NodePort") | PROXIES,
    service("NodePort") | {"ingress": {**INGRESS, "annotations": {"alb.ingress.kubernetes.io/certificate-arn": "arn"}}},
    service("LoadBalancer", {"service.beta.kubernetes.io/aws-load-balancer-ssl-cert": "arn"}),
], ids=["inside", "ingress", "proxy", "cloud-ingress", "balancer"])
def test_gateways_accept_plain_http_where_it_is_safe(values):
    assert plain_http_of(values) == ["1"]


@pytest.mark.parametrize(("values", "meant"), [
    ({"ingress": INGRESS}, 1), ({"ingress": INGRESS} | PROXIES, "1"),
    ({"ingress": {**INGRESS, "annotations": {"cert-manager.io/issuer": "ca", "traefik.io/router.tls": "false"}}}, True),
    (service("NodePort") | {"settings": {"MILLRACE_PLAIN_HTTP": "0"}}, 1), (service("LoadBalancer"), 1),
    (service("LoadBalancer") | {"ingress": TLS_INGRESS} | PROXIES, 1),
], ids=["ingress", "proxy", "annotations", "node-port", "balancer", "balancer-beside-ingress"])
def test_keys_in_clear_are_refused_unless_they_are_meant(values, meant):
    assert re.search("in clear: .*ingress.tlsSecret.*settings.MILLRACE_PLAIN_HTTP=1", refusal(values))
    assert plain_http_of(values | {"settings": {"MILLRACE_PLAIN_HTTP": meant}}) == ["1"]


def test_the_reused_default_of_the_formula_changes_nothing():
    assert chart({"scaling": {"formula": True}}).objects == chart({}).objects


def test_the_gateways_name_the_format_of_their_data():
    current = re.search(r"CURRENT = (\d+)", (ROOT / "common/store/lua/lib/formats.lua").read_text())[1]
    assert chart({}).get("Deployment", "millrace-api")["metadata"]["annotations"]["millrace/format"] == current


def test_the_schema_refuses_unknown_names_in_every_section_of_the_values():
    schema = json.loads((CHART / "values.schema.json").read_text())

    def open_sections(values, rule, path):
        rule = schema["definitions"][rule["$ref"].rpartition("/")[2]] if "$ref" in rule else rule
        if isinstance(values, dict) and rule.get("additionalProperties") is not False:
            yield path
        elif isinstance(values, dict) and "properties" in rule:
            for name, inner in values.items():
                yield from open_sections(inner, rule["properties"][name], name)

    assert set(open_sections(yaml.safe_load((CHART / "values.yaml").read_text()), schema, "")) == {
        "environments", "commands", "annotations", "labels", "serviceAccountAnnotations", "nodeSelector",
        "pools"}


def test_the_values_in_the_manual_are_accepted():
    pages = ("operate/helm.md", "operate/pools.md", "reference/helm.md")
    text = "".join((ROOT / "docs" / page).read_text() for page in pages)
    blocks = re.findall(r"```yaml\n(.*?)```", text, re.DOTALL)
    assert blocks
    for block in blocks:
        assert chart(yaml.safe_load(block)).objects


def test_monitoring_has_the_files_of_the_component():
    def contents(folder):
        paths = [*folder.glob("dashboards/*"), folder / "rules.yaml", folder / "monitors.yaml"]
        return {path.name: path.read_bytes() for path in paths}

    source, copy = ROOT / "k8s/components/monitoring", CHART / "files/monitoring"
    assert contents(copy) == contents(source), f"cp -R {source}/{{dashboards,rules.yaml,monitors.yaml}} {copy}"


def test_monitoring_needs_the_operator_only_if_it_is_enabled():
    apis = ["keda.sh/v1alpha1"]
    assert "monitoring.enabled=false" in refusal({"monitoring": {"enabled": True}}, apis=apis)
    assert chart({"monitoring": None}, apis=apis).objects == chart({}).objects  # as with --reuse-values


def test_monitoring_follows_the_other_values():
    own = {"enabled": True, "labels": {"release": "stack"}, "redisExporterImage": "example.invalid/exporter:1"}
    cluster = chart({"monitoring": own, "scaling": {"kedaNamespace": "scalers"}, "redis": {"existingSecret": "own"},
                     "networkPolicy": {"monitoringNamespace": "watch"}}, "team")
    selected = [one["metadata"] for one in cluster.objects if one["apiVersion"] == "monitoring.coreos.com/v1"]
    assert {(one["namespace"], one["labels"]["release"]) for one in selected} == {("team", "stack")}
    assert cluster.get("PodMonitor", "keda-operator")["spec"]["namespaceSelector"] == {"matchNames": ["scalers"]}
    exporter = cluster.pod("millrace-redis-exporter").container
    assert exporter["image"] == own["redisExporterImage"]
    assert exporter["env"][0]["valueFrom"]["secretKeyRef"]["name"] == "own"
    assert '"watch"' in json.dumps(cluster.get("NetworkPolicy", "exporter-metrics"))


def test_monitoring_omits_what_the_release_lacks():
    cluster = chart({**OWN_SERVERS, "monitoring": {"enabled": True}, "scaling": {"keda": False}})
    assert {one["metadata"]["name"] for one in cluster.all("PodMonitor")} == {"millrace-worker", "cluster-autoscaler"}
    assert "millrace-redis-exporter" not in json.dumps(cluster.objects)

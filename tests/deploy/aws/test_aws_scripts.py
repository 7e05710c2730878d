# SPDX-License-Identifier: Apache-2.0
"""The steps of deploy/up and deploy/down: their order, what a second run leaves alone, what a broken one goes on with. Account
and cluster are stood in for (stand_in_aws.py); test_aws_account.py has Terraform itself make and unmake an account."""
import hashlib
import re
import shutil
import subprocess

import pytest
import yaml

from cloud import Cloud, in_order, place, roll_out
from manifests import ROOT

SCRIPTS = ["deploy/up", "deploy/down", "deploy/aws/common.sh", "deploy/aws/cost", "deploy/aws/render"]
ALLOW = ("--allow", "203.0.113.0/24", "--yes")


@pytest.fixture
def cloud(tmp_path):
    return Cloud(tmp_path)


@pytest.fixture(scope="module")
def made(tmp_path_factory):
    """A cloud after one deploy/up: .ended, .called."""
    cloud = Cloud(tmp_path_factory.mktemp("made"))
    cloud.ended = cloud.up(*ALLOW)
    cloud.called = cloud.calls()
    assert not cloud.ended.returncode, cloud.ended.stdout + cloud.ended.stderr
    return cloud


@pytest.mark.skipif(not shutil.which("shellcheck"), reason="shellcheck is not installed")
def test_the_scripts_are_clean():
    checked = subprocess.run(["shellcheck", "-x", *SCRIPTS], cwd=ROOT, capture_output=True, text=True, check=False)
    assert not checked.returncode, checked.stdout


@pytest.mark.parametrize("script", ["up", "down"])
@pytest.mark.parametrize("arguments", [(), ("eu-central-1",), ("eu-central-1", "mill", "more"), ("eu-central-1", "mill", "--all")])
def test_what_is_no_argument_is_explained(cloud, script, arguments):
    refused = subprocess.run([cloud.tree / "deploy" / script, *arguments], capture_output=True, text=True, check=False,
                             env=cloud.env)
    assert refused.returncode == 2 and "REGION NAME" in refused.stderr and not cloud.calls()


# ---- up -------------------------------------------------------------------------------------------------------------


def test_up_makes_everything_in_this_order(made):
    in_order(made.called, ("terraform", " init "), ("terraform", " plan "), ("terraform", " apply "), "aws eks update-kubeconfig",
             "docker push", "kubectl kustomize", ("kubectl apply", "classes.yaml"),
             "helm upgrade --install kube-prometheus-stack", "helm upgrade --install keda",
             "helm upgrade --install loki", ("kubectl apply", "cluster-operator.yml"), "kubectl -n millrace create secret",
             ("kubectl apply", "millrace.yaml"), "rollout status deployment/millrace-api", "Ready scaledobject",
             ("curl", "matrix_multiplication"))
    said = made.ended.stdout
    assert '{"C":[[19,22],[43,50]]}' in said and "MILLRACE_URL=https://mill.elb.test:8080" in said
    assert not (made.own / "header").exists() and "the key" not in said + "\n".join(made.called)


def test_a_plan_is_shown_with_what_it_costs_before_anything_is_made(cloud):
    refused = cloud.up("--allow", "203.0.113.0/24")
    assert refused.returncode == 1 and "nobody is there to ask" in refused.stderr
    assert "with no job" in refused.stdout and "each worker, m7i.xlarge" in refused.stdout and "Estimate" in refused.stdout
    assert not any(" apply " in call for call in cloud.calls())


def test_manifests_are_of_this_cluster(made):
    objects = {(one["kind"], one["metadata"]["name"]): one for one in made.applied()}

    def container(kind, name):
        return objects[kind, name]["spec"]["template"]["spec"]["containers"][0]

    registry = "111122223333.dkr.ecr.eu-central-1.amazonaws.com/mill"
    for name, image in (("millrace-api", "millrace-api"), ("millrace-worker-command", "millrace-worker"),
                        ("millrace-worker-builtin", "millrace-worker-image")):
        assert container("Deployment", name)["image"].startswith(f"{registry}/{image}@sha256:")
    assert container("StatefulSet", "millrace-redis")["image"] == f"{registry}/redis:7.2-bookworm"
    in_order(made.called, (" plan ", "cluster_version=1.35"), ("--install alloy ", "values/alloy.yaml"))
    autoscaler = container("Deployment", "cluster-autoscaler")
    assert "--max-nodes-total=9" in autoscaler["command"] and autoscaler["image"].endswith(":v1.35.0")
    assert {one["name"]: one["value"] for one in autoscaler["env"]} == {"CLUSTER": "mill", "AWS_REGION": "eu-central-1"}
    blobs, = (one["data"] for (_, name), one in objects.items() if name.startswith("millrace-blob-bucket"))
    assert blobs == {"MILLRACE_BLOB_BUCKET": "s3://mill-blobs-1/blobs/", "MILLRACE_BLOB_BUCKET_REGION": "eu-central-1",
                     "MILLRACE_BLOB_BUCKET_CREDENTIALS": "container"}
    assert ("PersistentVolumeClaim", "millrace-blobs") not in objects
    assert (made.state / "secrets/millrace/millrace-api-keys/worker").exists()
    ranges = "service.beta.kubernetes.io/load-balancer-source-ranges"
    assert objects["Service", "millrace-api"]["metadata"]["annotations"][ranges] == "203.0.113.0/24"
    scaler = objects["ScaledObject", "millrace-worker-builtin"]["spec"]["advanced"]["horizontalPodAutoscalerConfig"]
    assert float(scaler["behavior"]["scaleUp"]["tolerance"]) == 0  # known from 1.35 on
    assert {one["metadata"]["name"] for one in made.applied("classes.yaml")} == {"millrace-disk"}


def redis_nodes(cloud):
    return next(one["spec"]["replicas"] for one in cloud.applied() if one["kind"] == "StatefulSet")


def test_a_new_cluster_gets_three_redis_nodes_and_an_existing_one_only_on_request(made, cloud):
    assert redis_nodes(made) == 3
    (cloud.state / "redis").write_text("data-millrace-redis-0")
    assert not cloud.up(*ALLOW).returncode and redis_nodes(cloud) == 1
    assert not cloud.up("--redis-nodes", "3").returncode and redis_nodes(cloud) == 3
    assert cloud.up("--redis-nodes", "2").returncode == 2


def render(cloud, **facts):
    """The manifests for the facts of release 0.3, and these."""
    folder = cloud.own / "dry"
    folder.mkdir(parents=True)
    (folder / "images").write_text("millrace-api registry.test/millrace-api@sha256:" + "0" * 64 + "\n")
    facts = {"CLUSTER": "mill", "REGION": "eu-central-1", "FILE_SYSTEM": "fs-1", "SOURCE_RANGES": "203.0.113.0/24",
             "KUBERNETES": "1.34", "NODES_MAX": "9", "SPOT": "false", **facts}
    (folder / "facts").write_text("".join(f"{key}={value}\n" for key, value in facts.items()))
    subprocess.run([cloud.tree / "deploy" / "aws" / "render", folder], check=True, env=cloud.env)
    return (folder / "millrace.yaml").read_text()


def test_with_tls_an_older_cluster_keeps_its_blobs_on_the_file_system(cloud):
    text = render(cloud, TLS_NAMES="mill.elb.test")
    assert "MILLRACE_TLS_CERT_FILE" in text and "MILLRACE_BLOB_URL" not in text


def test_the_facts_of_an_older_cluster_keep_its_file_system_and_add_no_setting(cloud):
    text = render(cloud)
    assert "fileSystemId: fs-1" in text and text.count("claimName: millrace-blobs") == 6
    assert "BUCKET" not in text and "MILLRACE_GATEWAY_URL" not in text


@pytest.mark.parametrize(("facts", "requests"), [({}, 0), ({"DISK_TAG": "true"}, 5)])
def test_workers_request_disk_for_their_cache_only_if_the_node_groups_have_the_tag(cloud, facts, requests):
    text = render(cloud, EFS="none", BLOB_BUCKET="s3://mill-blobs-1/blobs/", **facts)
    assert " ".join(text.split()).count("MILLRACE_BLOB_CACHE_MAX value: 8G ") == 5
    assert text.count("ephemeral-storage: 8Gi") == requests


@pytest.mark.parametrize(("stage", "mounts"), [("store", 6), ("fallback", 1), ("unmounted", 0)])
def test_each_stage_of_efs_has_its_mounts_and_the_data_prefixes(cloud, stage, mounts):
    listed = r'[{"prefix":"s3://photos/a \u0026 b\\n/","access":"read"}]'
    text = render(cloud, EFS=stage, BLOB_BUCKET="s3://mill-blobs-1/blobs/", BUCKETS=listed)
    assert "fileSystemId: fs-1" in text and text.count("claimName: millrace-blobs") == mounts
    assert ("s3://mill-blobs-1/blobs/" in text) == (stage != "store")
    assert {"buckets.json": listed + "\n"} in [one.get("data") for one in yaml.safe_load_all(text)]


@pytest.mark.parametrize(("before", "planned", "remedy"), [
    ("old", "store", None), ("old", "fallback", None), ("fallback", "unmounted", None), ("unmounted", "none", None),
    ("old", "none", "fallback"), ("store", "unmounted", "fallback"), ("fallback", "none", "unmounted"),
    ("fallback", "store", "fallback"), ("none", "store", "none")])
def test_a_change_of_stage_that_would_lose_blobs_is_refused(cloud, before, planned, remedy):
    (cloud.state / "efs-before").write_text(before)
    (cloud.state / "efs").write_text(planned)
    ended = cloud.up("--allow", "203.0.113.0/24")
    assert ended.returncode == 1 and (f'efs = "{remedy}"' if remedy else "nobody is there to ask") in ended.stderr


def test_charts_get_their_values_and_loki_its_bucket(made):
    call = next(call for call in made.called if "--install loki" in call)
    assert f"-f {made.own}/values/loki.yaml" in call
    values = (made.own / "values" / "loki.yaml").read_text()
    assert "chunks: mill-logs-1" in values and "region: eu-central-1" in values and "retention_period: 336h" in values


def test_a_second_run_makes_nothing_new(made):
    ended = made.up()  # neither who may, nor a yes: there is nothing to ask
    assert not ended.returncode, ended.stdout + ended.stderr
    calls = made.calls()
    assert not any(word in call for call in calls for word in (" apply -input", "docker", "create secret"))
    assert '"coredns":"v1"' in (made.state / "files").read_text()  # versions as they were found


def test_a_cluster_that_aws_has_raised_stays_where_it_is(made):
    (made.state / "version").write_text("1.36")
    assert not made.up().returncode
    assert (made.state / "said").read_text() == "cluster_version=1.36"


def test_a_changed_source_is_another_image(made):
    with open(made.tree / "worker" / "main.c", "a", encoding="utf-8") as source:
        source.write("/* changed */\n")
    assert not made.up().returncode
    assert sum(call.startswith("docker push") for call in made.calls()) == 3 + 3  # and the renewed copies


def test_the_tag_covers_what_the_build_takes_from_other_folders(cloud):
    def tag():
        return subprocess.check_output(["sh", "-euc", "here=. version=1; . deploy/aws/images.sh; image_tag"], cwd=cloud.tree)

    text = "".join(file.read_text() for folder in ("api", "common", "kinds", "worker")
                   for file in (ROOT / folder).rglob("CMakeLists.txt"))
    taken = set(re.findall(r"\$\{(?:PROJECT|CMAKE)_SOURCE_DIR\}/([\w./-]+)", text))
    assert "clients/python/millrace/packer" in taken
    for name in taken:
        before, path = tag(), cloud.tree / name
        (path / "new.py" if path.is_dir() else path).write_text("changed")
        assert tag() != before, name


def test_what_was_said_holds_until_something_else_is_said(cloud):
    refused = cloud.up("--yes")
    assert refused.returncode == 1 and "--allow" in refused.stderr and not cloud.calls()
    cloud.up("--allow", "203.0.113.0/24,198.51.100.0/24", "--spot")  # which is as far as the question
    cloud.up()
    said = (cloud.state / "files").read_text()
    assert 'source_ranges = ["203.0.113.0/24", "198.51.100.0/24"]' in said and "spot = true" in said
    cloud.up("--on-demand")
    said = (cloud.state / "files").read_text()
    assert "198.51.100.0/24" in said and "spot = false" in said and "spot = true" not in said


def test_a_run_that_broke_off_goes_on_where_it_was(cloud):
    (cloud.state / "push-fails").touch()
    broken = cloud.up(*ALLOW)
    assert broken.returncode and not any("helm" in call for call in cloud.calls())
    (cloud.state / "push-fails").unlink()
    ended = cloud.up("--yes")
    assert not ended.returncode, ended.stdout + ended.stderr
    calls = cloud.calls()
    assert not any(" apply -input" in call for call in calls)
    assert [call.split("/")[-1].split(":")[0] for call in calls if call.startswith("docker push")] == [
        "millrace-worker", "millrace-worker-image", "redis", "rabbitmq", "alloy"]


def test_a_chart_that_a_killed_run_was_at_is_gone_on_with(made):
    (made.state / "unfinished-loki").touch()
    ended = made.up()
    assert not ended.returncode, ended.stdout + ended.stderr
    assert not (made.state / "unfinished-loki").exists()


def test_a_rollout_reaches_the_gateway_from_where_the_balancer_lets_nobody_in(made):
    """A build machine is in no network of --allow; the API of the cluster knows it."""
    ended = roll_out(made, (made.own / "facts").read_text(), (made.own / "images").read_text())
    assert not ended.returncode, ended.stdout + ended.stderr
    assert '{"C":[[19,22],[43,50]]}' in ended.stdout
    calls = made.calls()
    in_order(calls, "aws eks update-kubeconfig", "kubectl kustomize", ("kubectl apply", "millrace.yaml"),
             "rollout status deployment/millrace-api", "port-forward service/millrace-api", ("curl", "matrix_multiplication"))
    assert all("https://localhost:45678/" in call for call in calls if call.startswith("curl"))
    assert "the key" not in "\n".join(calls) + ended.stdout


def test_a_rollout_with_outdated_facts_does_not_restart_the_servers(made):
    def servers():
        return [one for one in made.applied() if one["kind"] in ("StatefulSet", "RabbitmqCluster")]

    before = servers()
    older, _ = (made.own / "facts").read_text().split("COPY=", 1)
    ended = roll_out(made, older, (made.own / "images").read_text())
    assert not ended.returncode, ended.stderr
    assert len(before) == 2 and servers() == before


def test_without_credentials_nothing_begins(cloud):
    (cloud.state / "nobody").touch()
    refused = cloud.up(*ALLOW)
    assert refused.returncode == 1 and "credentials" in refused.stderr
    assert not any(call.startswith(("terraform", "kubectl", "docker")) for call in cloud.calls())


def test_a_dry_run_changes_nothing(cloud):
    ended = cloud.up("--allow", "203.0.113.0/24", "--dry-run")
    assert not ended.returncode, ended.stdout + ended.stderr
    assert "kind: RabbitmqCluster" in ended.stdout and "with no job" in ended.stdout
    for call in cloud.calls():
        assert not any(word in call for word in (" apply", "docker", "upgrade", "create", "update-kubeconfig")), call
    refused = cloud.up("--yes")
    assert refused.returncode == 1 and "--allow" in refused.stderr  # nobody has been let in by looking


@pytest.mark.parametrize("facts", [
    {}, {"EFS": "fallback", "BLOB_BUCKET": "s3://mill-blobs-1/blobs/", "DISK_TAG": "true", "REDIS_NODES": "3"}])
def test_workers_on_spot_hand_their_jobs_back_within_the_notice(cloud, facts):
    text = render(cloud, SPOT="true", **facts)
    workers = [one["spec"]["template"]["spec"] for one in yaml.safe_load_all(text)
               if one["kind"] == "Deployment" and one["metadata"]["name"].startswith("millrace-worker-")]
    assert len(workers) == 5
    for pod in workers:
        env = {one["name"]: one.get("value") for one in pod["containers"][0]["env"]}
        assert int(env["MILLRACE_GRACE_SECONDS"]) + 30 <= pod["terminationGracePeriodSeconds"] < 120
        assert int(env["MILLRACE_LOSSES_MAX"]) > 5
    assert "tolerance" not in text  # 1.34 does not know it


# ---- Python -----------------------------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def with_python(tmp_path_factory):
    cloud = Cloud(tmp_path_factory.mktemp("python"))
    cloud.ended = cloud.up(*ALLOW, "--python")
    cloud.called = cloud.calls()
    assert not cloud.ended.returncode, cloud.ended.stdout + cloud.ended.stderr
    return cloud


def python_image(objects):
    workers, = (one for one in objects if (one["kind"], one["metadata"]["name"]) == ("Deployment", "millrace-worker-run"))
    return workers["spec"]["template"]["spec"]["containers"][0]["image"]


def test_python_brings_an_image_workers_and_the_lines_for_a_colleague(with_python):
    assert ".amazonaws.com/mill/millrace-worker-python@sha256:" in python_image(with_python.applied())
    assert '"millrace-worker-python"' in (ROOT / "deploy/aws/storage.tf").read_text()
    in_order(with_python.called, "--target worker-python", ("kubectl apply", "millrace.yaml"), "/jobs/run?", "annotate pod")
    install, export = with_python.ended.stdout.splitlines()[-2:]
    address, _, key = export.partition(" MILLRACE_API_KEY=")
    assert install.startswith("python3.11 ")
    assert address == "export MILLRACE_URL=https://mill.elb.test:8080 MILLRACE_TLS_GATEWAY_CA_FILE=$PWD/authority.pem"
    lines = (with_python.state / "secrets/millrace/millrace-api-keys/keys").read_text().splitlines()
    assert lines[2] == f"colleague:{hashlib.sha256(key.encode()).hexdigest()}:submit"
    assert key not in "".join(with_python.called)


def test_a_run_without_the_option_keeps_python_even_from_another_machine(with_python):
    keys = with_python.state / "secrets/millrace/millrace-api-keys/keys"
    before = keys.read_text()
    for name in ("facts", "images"):
        (with_python.own / name).unlink()
    ended = with_python.up()
    assert not ended.returncode, ended.stderr
    assert python_image(with_python.applied()) and keys.read_text() == before


def test_a_rollout_with_outdated_facts_keeps_python(with_python):
    facts = (with_python.own / "facts").read_text().replace("PYTHON=true\n", "")
    images = (with_python.own / "images").read_text().replace("@sha256:0", "@sha256:f")
    ended = roll_out(with_python, facts, images)
    assert not ended.returncode, ended.stderr
    assert "@sha256:f" in python_image(with_python.applied()) and "the workers run Python 3.11" in ended.stdout


def test_a_rollout_without_the_python_image_changes_nothing(with_python):
    images = (with_python.own / "images").read_text().partition("millrace-worker-python ")[0]
    refused = roll_out(with_python, (with_python.own / "facts").read_text(), images)
    assert refused.returncode == 1 and "lacks millrace-worker-python" in refused.stderr
    assert not any("apply" in call for call in with_python.calls())


def test_a_dry_run_shows_the_python_workers(cloud):
    ended = cloud.up(*ALLOW, "--dry-run", "--python", "--spot")
    assert not ended.returncode, ended.stderr
    assert "/millrace-worker-python@sha256:000" in python_image(yaml.safe_load_all((cloud.own / "dry/millrace.yaml").read_text()))


# ---- down -------------------------------------------------------------------------------------------------------------


def test_down_removes_what_the_cluster_made_before_the_cluster(cloud):
    cloud.make()
    ended = cloud.run("down", "--yes")
    assert not ended.returncode, ended.stdout + ended.stderr
    calls = cloud.calls()
    in_order(calls, "delete scaledobject", "delete triggerauthentication", "helm uninstall keda")
    in_order(calls, "delete scaledobject", "delete pod -l app.kubernetes.io/name=millrace-worker",
             "-n millrace delete service millrace-api", "delete rabbitmqcluster", "helm uninstall loki",
             "delete namespace millrace", "delete persistentvolumeclaim", "get persistentvolume -o name",
             "ec2 describe-volumes", ("terraform", " state rm aws_s3_bucket.logs"), ("terraform", " destroy "),
             "aws logs delete-log-group")  # which EKS may have made anew
    in_order(calls, "delete pod -l app.kubernetes.io/name=millrace-worker", "name=alloy --cascade=foreground",
             "delete statefulset.apps/loki --cascade=foreground", "helm uninstall loki")
    assert "mill-logs-1" in ended.stdout and "may lack" not in ended.stderr  # is said to stay
    assert "blobs" not in (cloud.state / "bucket-let-go").read_text()
    assert not (cloud.own / "kubeconfig").exists() and not (cloud.own / "images").exists()


@pytest.mark.parametrize("what, where", [("volumes", "persistentvolume/pvc-1"), ("disks", "vol-1")])
def test_a_volume_that_stays_keeps_the_cluster(cloud, what, where):
    (cloud.make().state / what).write_text(where)
    failed = cloud.run("down", "--yes")
    assert failed.returncode == 1 and where.split("/")[-1] in failed.stderr
    assert not any(" destroy " in call for call in cloud.calls())
    (cloud.state / what).unlink()
    assert not cloud.run("down", "--yes").returncode


def test_down_from_another_address_names_the_remedy_which_works(cloud):
    (cloud.make().state / "address").write_text("198.51.100.7/32")
    for options, words in ((["--yes"], "admits only 203.0.113.0/24"), (["--yes"], "down eu-central-1 mill --allow ADDRESS/32"),
                           (["--allow", "198.51.100.7/32"], "nobody is there to ask"),
                           (["--allow", "10.0.0.0/8", "--yes"], "takes public networks")):
        refused = cloud.run("down", *options)
        assert refused.returncode == 1 and words in refused.stderr
    assert not (cloud.state / "admitted").exists()
    assert not any(word in call for call in cloud.calls() for word in (" delete ", " destroy "))
    ended = cloud.run("down", "--yes", "--allow", "198.51.100.7/32, 203.0.113.0/24")
    assert not ended.returncode, ended.stderr
    assert (cloud.state / "admitted").read_text() == "203.0.113.0/24,198.51.100.7/32"
    in_order(cloud.calls(), "update-cluster-config", "wait cluster-active", "delete service", " destroy ")


def test_down_does_not_blame_the_address_for_refused_credentials(cloud):
    (cloud.make().state / "api-error").write_text("You must be logged in to the server")
    refused = cloud.run("down", "--yes", "--allow", "198.51.100.7/32")
    assert refused.returncode == 1 and "must be logged in" in refused.stderr and not (cloud.state / "admitted").exists()


def test_down_with_logs_takes_the_bucket_too(cloud):
    assert not cloud.make().run("down", "--yes", "--logs").returncode
    assert not any(" state rm " in call or "statefulset loki" in call for call in cloud.calls())


@pytest.mark.parametrize("file, text, is_warned", [("loki-times-out", "rollout status", True), ("loki", "", False),
                                                   ("loki-times-out", "delete statefulset", True),
                                                   ("loki-times-out", "delete daemonset", False)])
def test_down_goes_on_and_warns_if_loki_cannot_write_its_last_logs(cloud, file, text, is_warned):
    (cloud.make().state / file).write_text(text)
    ended = cloud.run("down", "--yes")
    assert not ended.returncode and place(cloud.calls(), "terraform", " destroy ")
    assert ("may lack the last two hours of logs" in ended.stderr) == is_warned


def test_down_asks_for_the_name(cloud):
    refused = cloud.make().run("down")
    assert refused.returncode == 1 and not any(word in call for call in cloud.calls() for word in (" delete ", " destroy "))


def test_an_account_that_does_not_answer_is_not_taken_for_an_empty_one(cloud):
    (cloud.make().state / "no-answer").touch()
    failed = cloud.run("down", "--yes")
    assert failed.returncode == 1 and not any(" destroy " in call for call in cloud.calls())


@pytest.mark.parametrize("status", ["CREATING", "DELETING", "FAILED"])
def test_a_cluster_that_cannot_be_asked_is_not(cloud, status):
    (cloud.make().state / "status").write_text(status)
    ended = cloud.run("down", "--yes")
    assert not ended.returncode, ended.stdout + ended.stderr
    calls = cloud.calls()
    assert not any(call.startswith(("kubectl", "helm")) or "update-kubeconfig" in call for call in calls)
    assert place(calls, "terraform", " destroy ")


@pytest.mark.parametrize("is_cluster_gone", [True, False])
def test_what_nodes_left_in_the_network_goes_when_it_is_in_the_way(cloud, is_cluster_gone):
    (cloud.make().state / "interface").touch()
    if is_cluster_gone:
        (cloud.state / "cluster-lost").touch()
    ended = cloud.run("down", "--yes")
    assert not ended.returncode, ended.stdout + ended.stderr
    calls = cloud.calls()
    assert sum(" destroy " in call for call in calls) == 2
    assert any("delete-security-group" in call for call in calls) == is_cluster_gone  # else it is in use


def test_down_without_a_cluster_takes_away_the_rest(cloud):
    (cloud.make().state / "cluster-lost").touch()
    assert not cloud.run("down", "--yes").returncode
    calls = cloud.calls()
    assert not any(call.startswith(("kubectl", "helm")) for call in calls) and place(calls, "terraform", " destroy ")

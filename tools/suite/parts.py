# SPDX-License-Identifier: Apache-2.0
"""The parts of the test suite. A part is a list of runs, and a run is one call of pytest, of ctest or of both."""

from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Run:
    marks: tuple[str, ...] = ("product",)  # the Python tests of these parts (tests/support/plugins/selection.py)
    places: tuple[str, ...] = ("",)  # and are in these files or folders of tests/
    has_c_tests: bool = False
    c_prefix: str = ""  # only the C tests whose names begin with this
    preset: str = "release"
    needs_build: bool = True  # false if the tests build their own programs
    is_serial: bool = False  # the tests share one process, and so its fixtures
    newest_store: str = ""  # run on the newest RabbitMQ and this store instead of the system's servers
    packages: tuple[str, ...] = ("product",)  # sections of tools/packages.txt that the run also needs
    programs: tuple[str, ...] = ()  # taken from conda-forge unless they are installed (conda.py)


def behave(*names: str) -> tuple[str, ...]:
    return tuple(f"behave/{name}" for name in names)


def on_newest_servers(places: tuple[str, ...]) -> list[Run]:
    return [Run(places=places, newest_store=store) for store in ("redis-server", "valkey-server")]


EACH_KIND = behave("kinds/test_each_kind.py")
BROKER_AND_STORE = EACH_KIND + behave(
    "broker", "store", "worker/test_protocol.py", "api/repair/test_dead.py", "api/submit/test_after.py",
    "api/submit/test_bundles.py", "api/queue/test_lanes.py", "api/queue/test_delay_queues.py",
    "api/results/test_fetched.py", "api/groups/test_group_names.py", "api/fleet/test_scaling_route.py",
) + ("faults/test_delayed_jobs_fail.py",)
CLOUD_TOOLS = ("kubectl", "terraform")
KUBERNETES = ("kube-apiserver", "etcd", "helm")  # the first one's package also has the controllers and the kubelet
MOCKED_AWS = ("tofu", "terraform-provider-aws", "moto_server")
S3_SERVERS = ("garage", "weed")
FOR_PACKAGES = ("product", "lint", "packages")
LAST_VERSION = (Path(__file__).parents[2] / "tests/compat/versions.txt").read_text("utf-8").splitlines()[-1].split()[0]

# What .ci/run adds to core: the package, the manifests, an upgrade, the manual, the page, and jobs through a bucket.
CI = ("deploy/packaging/test_package.py", "deploy/packaging/test_python_package.py",
      "deploy/kubernetes/test_manifests.py", "deploy/kubernetes/test_network.py", "deploy/kubernetes/test_schemas.py",
      "deploy/kubernetes/test_scaling.py", "deploy/chart/test_helm.py", "deploy/chart/test_helm_drift.py",
      f"compat/test_upgrade.py::test_an_upgrade_under_load_loses_no_job[v{LAST_VERSION}-workers first]",
      "compat/test_upgrade.py::test_the_fence_stops_old_programs_and_their_job_runs_again_without_a_loss",
      f"compat/test_shared_versions.py::test_folder_and_token_outlast_an_upgrade[v{LAST_VERSION}]",
      "compat/test_shared_versions.py::test_an_invitation_and_a_waiting_job_in_place_outlast_an_upgrade"
      f"[v{LAST_VERSION}]",
      "docs", "behave/page",
      "behave/api/objects/test_objects.py::test_each_kind_reads_and_writes_objects_without_a_blob_directory[garage]")

QUICK = [Run(marks=("core",), places=("unit", "model", *EACH_KIND), has_c_tests=True, packages=())]
PRODUCT_AND_PACKAGES = [Run(marks=("product", "packages"), has_c_tests=True, packages=FOR_PACKAGES,
                            programs=(*CLOUD_TOOLS, *KUBERNETES, *S3_SERVERS, "docker-compose", "uv"))]
PARTS = {
    "core": [Run(marks=("core",), has_c_tests=True, packages=(), programs=("garage", "uv"))],
    "ci": [Run(marks=("product", "packages"), places=CI, packages=("product", "packages"),
               programs=("kubectl", "helm", "garage", "uv"))],
    "product": [Run(has_c_tests=True, programs=(*S3_SERVERS, "uv"))],
    "packages": [Run(marks=("packages",), packages=FOR_PACKAGES,
                     programs=(*CLOUD_TOOLS, *KUBERNETES, "docker-compose", "garage", "uv")),
                 *on_newest_servers(EACH_KIND)],
    "servers": on_newest_servers(BROKER_AND_STORE),
    # The other folders break servers, or start no Millrace program.
    "sanitizers": [Run(places=("unit", "behave"), has_c_tests=True, preset="asan", programs=(*S3_SERVERS, "uv")),
                   Run(places=(), has_c_tests=True, preset="tsan")],
    "fuzz": [Run(places=(), has_c_tests=True, c_prefix="fuzz_", preset="fuzz", packages=("fuzz",))],
    "systems": [Run(marks=("systems",), packages=("product", "systems"),
                    programs=("kubectl", *KUBERNETES, *MOCKED_AWS, "garage", "uv"))],
    "cluster": [Run(marks=("cluster",), places=("cluster",), packages=("cluster",), needs_build=False,
                    programs=("kubectl", *KUBERNETES, "uv"))],
    "kernels": [Run(marks=("kernels",), places=("kernels",), packages=("kernels",), is_serial=True)],
    "long": [Run(marks=("long",), packages=("product", "bench"), programs=(*CLOUD_TOOLS, *S3_SERVERS, "rclone"))],
}
SUBSETS = ("core", "ci")  # of product and packages, so --all leaves them out
# The budgets in CPU seconds. Ten minutes of two cores are 1,200, and tests that wait leave some of them unused.
CPU_BUDGETS = {"core": 1000}

# SPDX-License-Identifier: Apache-2.0
"""The parts of the test suite. A part is a list of runs, and a run is one call of pytest, of ctest or of both."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Run:
    marks: tuple[str, ...] = ("product",)  # the Python tests of these parts (tests/support/selection.py)
    places: tuple[str, ...] = ("",)  # and are in these files or folders of tests/
    has_c_tests: bool = False
    c_prefix: str = ""  # only the C tests whose names begin with this
    preset: str = "release"
    newest_store: str = ""  # run on the newest RabbitMQ and this store instead of the system's servers
    packages: tuple[str, ...] = ()  # sections of tools/packages.txt that the run also needs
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
KUBERNETES = ("kube-apiserver", "etcd", "helm")  # the first one's package also has kube-controller-manager
MOCKED_AWS = ("tofu", "terraform-provider-aws", "moto_server")
S3_SERVERS = ("garage", "weed")

QUICK = [Run(places=("unit", "model", *EACH_KIND), has_c_tests=True)]
BY_PATTERN = [Run(marks=("product", "packages"), has_c_tests=True, packages=("lint", "packages"),
                  programs=(*CLOUD_TOOLS, *KUBERNETES, *S3_SERVERS, "uv"))]
PARTS = {
    "product": [Run(has_c_tests=True, programs=(*S3_SERVERS, "uv"))],
    "packages": [Run(marks=("packages",), packages=("lint", "packages"),
                     programs=(*CLOUD_TOOLS, *KUBERNETES, "garage", "uv")),
                 *on_newest_servers(EACH_KIND)],
    "servers": on_newest_servers(BROKER_AND_STORE),
    # The other folders break servers, or start no Millrace program.
    "sanitizers": [Run(places=("unit", "behave"), has_c_tests=True, preset="asan", programs=(*S3_SERVERS, "uv")),
                   Run(places=(), has_c_tests=True, preset="tsan")],
    "fuzz": [Run(places=(), has_c_tests=True, c_prefix="fuzz_", preset="fuzz", packages=("fuzz",))],
    "systems": [Run(marks=("systems",), packages=("systems",),
                    programs=("kubectl", *KUBERNETES, *MOCKED_AWS, "uv"))],
    "long": [Run(marks=("long",), packages=("bench",), programs=(*CLOUD_TOOLS, *S3_SERVERS, "rclone"))],
}

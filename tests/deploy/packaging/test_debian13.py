# SPDX-License-Identifier: Apache-2.0
"""The fleet builds and works on Debian 13's libraries, servers and Python, whatever this machine runs."""

import shutil

import pytest

import rootfs

RELEASE = "trixie"

pytestmark = pytest.mark.timeout(rootfs.BUILD_SECONDS)


def in_systems(test):
    """Puts the test in the part `systems`, in the same process as test_package.py, which packages the same build."""
    return pytest.mark.part("systems")(pytest.mark.xdist_group("test_package")(test))


@pytest.mark.part("packages")
def test_everything_compiles_without_warnings(tmp_path):
    root = tmp_path / "root"
    try:
        rootfs.make_with_checkout(RELEASE, root, *rootfs.listed("build"))
        options = " ".join(("-DMILLRACE_WERROR=ON", *rootfs.NO_DEBUG_INFO))
        rootfs.run(root, f"{rootfs.USE_TOOLCHAIN}; cmake --preset release {options}; cmake --build --preset release")
    finally:
        shutil.rmtree(root, ignore_errors=True)


@in_systems
def test_the_demo_installs_what_it_needs_and_passes(after_demo):
    _, output = after_demo(RELEASE)
    installed = [name for line in output.splitlines() if line.startswith("installing ") for name in line.split()]
    assert {"libc6-dev", "python3", "libhiredis-dev", "rabbitmq-server", "redis-server"} <= set(installed)
    assert "All results are right." in output


CLIENT = """\
./run up --tls --detach --data /tmp/fleet
export MILLRACE_URL=https://127.0.0.1:8080 MILLRACE_TLS_CA_FILE=/tmp/fleet/tls/authority.pem PYTHONPATH=clients/python
python3 - <<END
import sys
from millrace import Executor
with Executor() as fleet:
    print("Python %d.%d computes" % sys.version_info[:2], fleet.submit(lambda x: x * x, 12).result())
END
./run down --data /tmp/fleet
"""


@in_systems
def test_the_python_client_trusts_a_fleet_with_tls(after_demo):
    root, _ = after_demo(RELEASE)
    assert "Python 3.13 computes 144\n" in rootfs.run(root, CLIENT)


@in_systems
def test_the_unit_tests_and_the_store_client_tests_pass(after_demo):
    root, _ = after_demo(RELEASE)
    rootfs.run(root, f"./run build; {rootfs.USE_TOOLCHAIN}; "
                     "ctest --test-dir build/release --output-on-failure --no-tests=error")


@in_systems
@pytest.mark.parametrize("name", ["tls", "image", "image_colours", "image_metadata", "each_kind"])
def test_features_that_depend_on_library_versions_work(after_demo, name):
    """TLS to Redis uses internals of hiredis, and the kind image corrects the output of libvips."""
    root, _ = after_demo(RELEASE)
    rootfs.install(root, rootfs.FOR_PYTEST)
    rootfs.run(root, f"./run build; python3 -m pytest -q --tb=short $(find tests/behave -name test_{name}.py)")

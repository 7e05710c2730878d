# SPDX-License-Identifier: Apache-2.0
"""Without root and without Debian: the conda package, and ./run in a conda environment."""

import contextlib
import shutil
import subprocess

import numpy
import pytest
from PIL import Image

import conda_channel
import conda_root
from checkout import clone
from conda_root import USER_HOME, run, started
from lab import HOME, UID
from network import Network
from rootfs import BUILD_SECONDS

pytestmark = [pytest.mark.part("systems"), pytest.mark.xdist_group("conda"), pytest.mark.timeout(BUILD_SECONDS)]

BIN = "~/micromamba/envs/millrace/bin"  # not on PATH
PYTHON = "3.12"  # not the one that the package is built with
FUNCTION = f"""{BIN}/python3 -c '
import millrace, numpy
with millrace.Executor() as fleet:
    print(fleet.submit(lambda n: numpy.arange(n).sum(), 100).result())'"""
SCRIPT = f"""\
import os, sys
print(int(sys.argv[1]) ** 2, "visible" if os.path.exists("{HOME}/square.py") else "hidden")
"""
SWEEP = f"{BIN}/millrace sweep --with square.py -- python3 square.py {{}} ::: 2 3"
SQUARES = "4 hidden\n9 hidden\n"


@pytest.fixture(scope="module")
def root():
    conda_channel.prepare()
    with conda_root.created():
        assert "version 2.28" in run("/lib64/libc.so.6")
        yield


@pytest.fixture(scope="class")
def machines(tmp_path_factory, root):
    with contextlib.closing(Network(["desk", "other"], tmp_path_factory.mktemp("network"))) as network:
        yield network.machines


@pytest.fixture(scope="module")
def installed(root):
    shutil.copytree(conda_channel.build(), USER_HOME / "channel")
    run(f"micromamba create -y -n millrace -c ~/channel -c conda-forge millrace-fleet python={PYTHON}")
    (USER_HOME / "square.py").write_text(SCRIPT)


class TestPackage:
    @pytest.fixture(scope="class")
    def desk(self, installed, machines):
        with started(f"{BIN}/millrace up", machines[0]) as fleet:
            fleet.wait_for("ready: ", deadline=300)
            yield machines[0]

    def test_a_product_is_right(self, desk):
        """Conda's OpenBLAS computes it, under the seccomp filter."""
        matrix = numpy.random.default_rng(1).random((1200, 1200))
        numpy.save(USER_HOME / "A.npy", matrix)
        run(f"{BIN}/millrace matmul A.npy A.npy -o C.npy", desk)
        assert numpy.allclose(numpy.load(USER_HOME / "C.npy"), matrix @ matrix)

    @pytest.mark.parametrize("extension", ["jpg", "png", "webp", "tiff"])
    def test_an_image_is_scaled(self, desk, extension):
        (USER_HOME / extension).mkdir()
        Image.new("RGB", (80, 40), "red").save(USER_HOME / extension / f"a.{extension}")
        run(f"{BIN}/millrace map --ops scale:0.5 {extension}/ small-{extension}/", desk)
        assert Image.open(USER_HOME / f"small-{extension}/a.{extension}").size == (40, 20)

    def test_a_sweep_runs_in_the_sandbox(self, desk):
        assert run(SWEEP, desk) == SQUARES

    def test_a_function_runs(self, desk):
        assert run(FUNCTION, desk) == "4950\n"


def test_another_machine_joins_with_tls_to_condas_servers(installed, machines):
    desk, other = machines
    with started(f"{BIN}/millrace up --share --workers 0 --data shared", desk) as fleet:
        fleet.wait_for("ready: ", deadline=300)
        with started(f"{BIN}/millrace join --token @shared/token", other) as worker:
            worker.wait_for("joined")
            client = "export MILLRACE_URL=https://127.0.0.1:8080 MILLRACE_TLS_CA_FILE=~/shared/tls/authority.pem"
            assert run(f"{client}; {SWEEP}; {FUNCTION}", desk) == SQUARES + "4950\n"


def test_run_builds_in_a_conda_environment(machines):
    checkout = USER_HOME / "src"
    clone(checkout, "--depth=1")
    shutil.copy(conda_channel.ARCHIVE, checkout / "rabbitmq-c.tar.gz")
    subprocess.run(["chown", "-R", f"{UID}:{UID}", checkout], check=True)
    there = "cd src; export RABBITMQ_C_ARCHIVE=$PWD/rabbitmq-c.tar.gz; "
    assert "All results are right." in run(there + "./run demo")
    run(there + "./run build; ./run up --detach; build/release/millrace hash LICENSE -n 1; ./run down", machines[0])
    shutil.rmtree(checkout)  # the other tests run without one

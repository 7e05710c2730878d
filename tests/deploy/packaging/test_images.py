# SPDX-License-Identifier: Apache-2.0
"""The images of docker/: built from a plain checkout, as small as promised, and they run a job of each kind.

They take some ten minutes and 5 GB to build (buildah.py).
"""

import hashlib
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import requests

from buildah import BASE, IMAGES, Buildah
from checkout import clone
from harness import REPOSITORY, eventually, free_port
from rootfs import BUILD_SECONDS

pytestmark = pytest.mark.timeout(BUILD_SECONDS)
DOCKER = Path(REPOSITORY, "docker")
BLOB_DIR = "/var/lib/millrace/blobs"
MB = 1_000_000
# The most that an image may add to the base.
ADDED_MAX = {"millrace-api": 30 * MB, "millrace-worker": 75 * MB, "millrace-worker-image": 215 * MB,
             "millrace-worker-python": 215 * MB}


@pytest.fixture(scope="module")
def buildah(tmp_path_factory):
    if not all(map(shutil.which, ("buildah", "mmdebstrap", "uv"))):
        pytest.skip("needs buildah, mmdebstrap and uv")
    folder = tmp_path_factory.mktemp("images")
    engine = Buildah(folder)
    checkout = folder / "checkout"
    clone(checkout)
    for image, (file, target) in IMAGES.items():
        engine.build(image, checkout, checkout / "docker" / file, target)
    yield engine
    engine("rm", "--all")
    engine("rmi", "--all", "--force")
    shutil.rmtree(folder)


def size(root):
    """Bytes of the files, hard links once, /proc and the like left out: nothing is mounted there."""
    seen = set()
    for folder, _, names in os.walk(root):
        for name in names:
            found = os.lstat(os.path.join(folder, name))
            seen.add((found.st_ino, found.st_size))
    return sum(bytes_ for _, bytes_ in seen)


@pytest.mark.parametrize("image", IMAGES)
@pytest.mark.part("systems")
def test_an_image_adds_no_more_to_its_base_than_promised(buildah, image):
    _, base = buildah.mounted(BASE)
    container, root = buildah.mounted(image)
    added = size(root) - size(base)
    print(f"{image}: {added / MB:.0f} MB above its base")
    assert 0 < added <= ADDED_MAX[image]
    config = buildah("inspect", "--format", "{{.OCIv1.Config.User}} {{.OCIv1.Config.Entrypoint}}", container)
    assert config.startswith("10001:10001 [/usr/bin/millrace-")


class Container:
    """A process in an image's files, as its user, on the host's network."""

    def __init__(self, buildah, image, blobs, env, volumes=()):
        self._buildah = buildah
        self.name = buildah("from", "--pull-never", image)
        buildah("config", "--volume", f"{BLOB_DIR}-", self.name)  # or buildah 1.28 may mount it over the shared folder
        words = [*buildah.words, "run", "--isolation", "chroot", "--volume", f"{blobs}:{BLOB_DIR}"]
        for volume in volumes:
            words += ["--volume", volume]
        for key, value in env.items():
            words += ["--env", f"{key}={value}"]
        program = "/usr/bin/millrace-api" if image == "millrace-api" else "/usr/bin/millrace-worker"
        self.process = subprocess.Popen([*words, self.name, program])

    def stop(self):
        self.process.terminate()
        try:
            self.process.wait(20)
        except subprocess.TimeoutExpired:
            self.process.kill()


@pytest.fixture
def blobs(tmp_path):
    """A folder that the images' user can reach and write."""
    path = tmp_path / "blobs"
    path.mkdir()
    shutil.chown(path, 10001, 10001)
    for folder in (path, *list(path.parents)[:-1]):
        folder.chmod(folder.stat().st_mode | 0o011)
    return path


def settings_for(servers):
    return {"MILLRACE_AMQP_URL": servers.amqp_url, "MILLRACE_REDIS_URL": servers.redis_url,
            "MILLRACE_LISTEN": "127.0.0.1"}


@pytest.mark.part("systems")
def test_the_images_run_a_job(buildah, servers, blobs):
    port, probe, shared = free_port(), free_port(), settings_for(servers)
    running = [Container(buildah, "millrace-api", blobs, {**shared, "MILLRACE_PORT": port}),
               Container(buildah, "millrace-worker-image", blobs, {**shared, "MILLRACE_PROBE_PORT": probe,
                                                                  "MILLRACE_SLOTS": 1})]
    url = f"http://127.0.0.1:{port}"
    try:
        eventually(lambda: requests.get(f"http://127.0.0.1:{probe}/readyz", timeout=2).status_code == 200, deadline=60)
        eventually(lambda: requests.get(url + "/readyz", timeout=2).status_code == 200, deadline=60)
        operands = {"A": [[1, 2], [3, 4]], "B": [[5, 6], [7, 8]]}
        made = requests.post(url + "/matrix_multiplication", json=operands, timeout=60)
        answer = requests.get(url + made.json()["links"]["self"] + "?wait=30", timeout=40).json()
        assert answer["state"] == "completed", answer
        result = requests.get(url + made.json()["links"]["result"], timeout=60).json()
        assert result == {"C": [[19, 22], [43, 50]]}
    finally:
        for container in running:
            container.stop()


COLLEAGUE = """
import ctypes, getpass, millrace, numpy
with millrace.Executor() as fleet:
    print(fleet.submit(lambda n: numpy.linalg.matrix_power([[1, 1], [1, 0]], n)[0, 1], 10).result())
    print(fleet.submit(getpass.getuser).result())
    print(fleet.submit(lambda: ctypes.CDLL("libgomp.so.1").omp_get_num_threads()).result())
"""


@pytest.mark.part("systems")
def test_the_python_image_runs_a_colleagues_function(buildah, servers, blobs, tmp_path):
    settings = tmp_path / "settings"
    settings.mkdir()
    shutil.copy(Path(REPOSITORY, "k8s/components/programs/environments.json"), settings)
    (settings / "keys").write_text(f"colleague:{hashlib.sha256(b'her-key').hexdigest()}:submit\n")
    port, volumes = free_port(), [f"{settings}:/etc/millrace"]
    shared = settings_for(servers) | {"MILLRACE_ENVIRONMENTS_FILE": "/etc/millrace/environments.json"}
    gateway = shared | {"MILLRACE_PORT": port, "MILLRACE_API_KEY_FILE": "/etc/millrace/keys"}
    worker = shared | {"MILLRACE_PROBE_PORT": free_port(), "MILLRACE_SLOTS": 1, "MILLRACE_KINDS": "run"}
    running = [Container(buildah, "millrace-api", blobs, gateway, volumes),
               Container(buildah, "millrace-worker-python", blobs, worker, volumes)]
    env = {"PYTHONPATH": str(Path(REPOSITORY, "clients/python")), "MILLRACE_URL": f"http://127.0.0.1:{port}",
           "MILLRACE_API_KEY": "her-key"}
    try:
        for probe in port, worker["MILLRACE_PROBE_PORT"]:
            eventually(lambda probe=probe: requests.get(f"http://127.0.0.1:{probe}/readyz", timeout=2).ok, deadline=60)
        done = subprocess.run([sys.executable, "-c", COLLEAGUE], env=env, capture_output=True, text=True, check=False)
        assert done.stdout == "55\nmillrace\n1\n", done.stderr
        assert "uv " in buildah("run", "--isolation", "chroot", running[1].name, "uv", "--version")
    finally:
        for container in running:
            container.stop()


@pytest.mark.parametrize("image", IMAGES)
@pytest.mark.part("systems")
def test_each_library_of_an_image_is_there(buildah, image):
    container, root = buildah.mounted(image)
    for program in sorted(root.glob("usr/bin/millrace-*")):
        listed = buildah("run", "--isolation", "chroot", container, "ldd", f"/usr/bin/{program.name}")
        assert "not found" not in listed, listed


def test_docker_and_the_compose_file_name_the_same_images():
    """No engine is needed for that."""
    text = Path(REPOSITORY, "compose.yaml").read_text()
    for image in ("millrace-api", "millrace-worker-image"):
        file, target = IMAGES[image]
        assert f"image: {image}\n" in text and f"docker/{file}" in text
        assert target is None or f"target: {target}" in text
    for file in {file for file, _ in IMAGES.values()}:
        targets = re.findall(r"^FROM \S+ AS (\S+)$", (DOCKER / file).read_text(), re.MULTILINE)
        assert {target for name, target in IMAGES.values() if name == file and target} <= set(targets)

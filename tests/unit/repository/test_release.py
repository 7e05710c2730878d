# SPDX-License-Identifier: Apache-2.0
"""tools/release.py checks that all files name the same version, and that the release notes have the required form."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tools"))

import release  # noqa: E402

NEW = "### New\n\n- B"


@pytest.fixture
def copy(tmp_path):
    """A scratch copy of the files that the script reads and writes."""
    for name in ("CMakeLists.txt", "CHANGELOG.md", release.PACKAGE, release.CHART, release.OPENAPI):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, tmp_path / name)
    shutil.copytree(ROOT / "k8s", tmp_path / "k8s")
    return tmp_path


def test_this_tree_passes_the_release_check():
    assert release.faults(ROOT) == []


def test_an_image_tag_of_another_version_is_reported(copy):
    version = release.version_of(copy)
    gateway = copy / "k8s" / "base" / "gateway.yaml"
    gateway.write_text(gateway.read_text().replace(f"millrace-api:{version}", "millrace-api:0.0.1"))
    assert release.faults(copy) == [f"k8s/base/gateway.yaml: an image of 0.0.1, the version is {version}"]


def test_a_python_client_of_another_version_is_reported(copy):
    package = copy / release.PACKAGE
    package.write_text(package.read_text().replace(release.version_of(copy), "0.0.1"))
    assert [fault.partition(": ")[2] for fault in release.faults(copy)] == [
        f"__version__ is 0.0.1, the version is {release.version_of(copy)}"]


def test_a_chart_of_another_version_is_reported(copy):
    version, chart = release.version_of(copy), copy / release.CHART
    chart.write_text(chart.read_text().replace(f"appVersion: {version}", "appVersion: 0.0.1"))
    assert release.faults(copy) == [f"{release.CHART}: appVersion: 0.0.1, the version is {version}"]


@pytest.mark.parametrize("text, fault", [
    ("### Upgrade\n\n- A", "in this order"),
    (f"### Upgrade\n\n- A\n\n{NEW}\n\n### Fixed\n\n- C", "in this order"),
    (f"{NEW}\n\n### Upgrade\n\n- A", "in this order"),
    (f"### Upgrade\n\n{NEW}", "'Upgrade' is a list"),
    (f"### Upgrade\n\n- A, since 2026-01-31\n\n{NEW}", "is a date"),
    (f"### Upgrade\n\n- A (#12)\n\n{NEW}", "number of an issue"),
    (f"### Upgrade\n\n- A, by 9186f16c\n\n{NEW}", "is a commit"),
])
def test_malformed_release_notes_are_reported(text, fault):
    assert [fault in found for found in release.faults_of(text)] == [True]


def test_begin_sets_the_version_everywhere_and_check_then_requires_notes(copy):
    old = release.version_of(copy)
    release.begin(copy, "99.0.0")
    assert release.version_of(copy) == "99.0.0"
    assert list(release.notes_of(copy))[:2] == ["99.0.0", old]
    assert release.faults(copy) == []
    (copy / "tools").mkdir()
    script = shutil.copy(ROOT / "tools" / "release.py", copy / "tools")
    checked = subprocess.run([sys.executable, script, "check"], capture_output=True, text=True)
    assert checked.returncode == 1 and checked.stdout == "CHANGELOG.md: the notes of 99.0.0 are not written\n"
    with pytest.raises(SystemExit, match="no version above"):
        release.begin(copy, old)


def test_a_new_version_changes_only_the_version_of_the_openapi_file(copy):
    expected = json.loads((copy / release.OPENAPI).read_text())
    expected["info"]["version"] = "99.0.0"
    release.begin(copy, "99.0.0")
    assert json.loads((copy / release.OPENAPI).read_text()) == expected

# SPDX-License-Identifier: Apache-2.0
"""What the builder accepts and refuses in a requirements.txt, a uv.lock and a script's header."""

import hashlib
import subprocess

import builds
import pytest
from builds import built, fails, key, wheel

pytestmark = builds.needs_uv
GREET = {"greet": "1.0", "words": "2.0"}


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = builds.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("lists"))
    fleet.start_worker(MILLRACE_KINDS="run")
    with fleet.public, fleet.private:
        yield fleet


@pytest.mark.not_core(but=["-expected0"])
@pytest.mark.parametrize("text, expected", [
    ("", {}),
    ("# nothing yet\n\n", {}),
    ("\ufeffgreet==1.0  # why\r\n\r\n  words >=1, <2\r\n", {"greet": "1.0", "words": "1.0"}),
    ("greet==1.0\r\nwords==2.0\r\n".encode("utf-16"), GREET),
    ("# Andr\xe9\ngreet".encode("latin-1"), GREET),
    ("Greet[fancy] \\\n  (~=1.0)", {**GREET, "colour": "1.0"}),
    ("words; sys_platform == 'linux' and python_version >= \"3\"\nmissing ; os_name=='nt'", {"words": "2.0"}),
    ("--pre\n--only-binary :all:\n--prefer-binary\nwords", {"words": "3.0rc1"}),
    ("greet\n--constraint # pins\n--constraint\n--constraint words \\\n--constraint  <2\n--constraint colour==1.0",
     {"greet": "1.0", "words": "1.0"}),
    pytest.param("# " + "x" * 300_000 + "\ngreet", GREET, id="in a blob")])
def test_requirements_as_real_files_have_them(fleet, text, expected):
    assert built(fleet, text) == expected


@pytest.mark.not_core
def test_hashes_are_checked(fleet):
    right = hashlib.sha256((fleet.files / "words-1.0-py3-none-any.whl").read_bytes()).hexdigest()
    wrong = f"words==1.0 \\\n    --hash=sha256:{'0' * 64}"
    assert built(fleet, f"{wrong} \\\n    --hash sha256:{right}\n    # via greet\n") == {"words": "1.0"}
    fails(fleet, wrong, "Hash mismatch")
    fails(fleet, "--require-hashes\nwords==1.0", "must have a hash")


@pytest.mark.not_core
def test_a_listed_index_that_the_list_names_is_searched_first(fleet):
    assert built(fleet, "inhouse") == {"inhouse": "1.0"}
    assert built(fleet, f"--index-url {fleet.public.url.rstrip('/')}\ninhouse") == {"inhouse": "9.0"}
    assert built(fleet, f"-i {fleet.public.url}\n--extra-index-url={fleet.private.url}\ninhouse") == {"inhouse": "1.0"}


@pytest.mark.not_core(but=[".-is a URL or a path"])
@pytest.mark.parametrize("line, words", [
    ("a @ git+ssh://git@HOST/a", "is a URL or a path"),
    ("a @ file:///build/a/work", "--packages .venv"),
    ("a @ file:///home/conda/feedstock_root/build_artifacts/a_1770223234623/work", "`pip list --format=freeze`"),
    ("_libgcc_mutex=0.1=main", "`pip list --format=freeze`"),
    ("@EXPLICIT", "`pip list --format=freeze`"),
    (".", "is a URL or a path"),
    ("a-1.0-py3-none-any.whl", "is a URL or a path"),
    ("-e .", "editable install"),
    ("-r base.txt", "put its lines into the list"),
    ("--no-binary :all:", "only wheels"),
    ("--index-url https://HOST/other", "ask the operator"),
    ("words --config-settings=a=b", "is not a requirement"),
    ("words; os_name == '${MILLRACE_INDEXES}'", "is not a requirement"),
    ("numpy=1.26.4=py311_0", "is not a requirement")])
def test_a_refused_line_gets_a_remedy(fleet, line, words):
    fleet.public.requests.clear()
    fails(fleet, f"greet\n{line}\n", words)
    assert fleet.public.requests == []


@pytest.mark.not_core
@pytest.mark.parametrize("line", ["-i https://me:hunter2@HOST", "a @ https://me:hun/ter2@HOST/a.whl",
                                  "https://HOST/a.whl?token=hunter2"])
def test_a_refusal_quotes_no_password(fleet, line):
    """The gateway does not read a list that is in a blob already."""
    blob = fleet.call("PUT", "/blobs", data=builds.encode(fleet, line), headers=key("ann")).json()["id"]
    job = {"kind": "run", "params": {"build": "requirements"}, "blob": blob}
    record = fleet.wait_end(fleet.call("POST", "/jobs", json=job, headers=key("ann")).json()["id"], 120)
    assert "127.0.0.1" in record["error"]["cause"] and "ter2" not in repr(record)


def lock(fleet, folder, dependencies, more="", python=">=3.9"):
    (folder / "pyproject.toml").write_text(f'[project]\nname = "mine"\nversion = "1"\nrequires-python = "{python}"\n'
                                           f"dependencies = {dependencies}\n{more}")
    subprocess.run([builds.UV, "lock", "--no-cache", "--python", builds.PYTHON, "--default-index", fleet.public.url],
                   cwd=folder, env={"HOME": str(folder)}, check=True)
    return (folder / "uv.lock").read_text()


@pytest.mark.not_core
def test_a_lock_gives_the_projects_dependencies_for_the_worker(fleet, tmp_path):
    fleet.public.wheels += [wheel(fleet.files, "forked", version) for version in ("1.0", "2.0")]
    text = lock(fleet, tmp_path, ["greet", "forked==1.0; sys_platform == 'linux'", "forked==2.0; os_name == 'nt' and "
                                  "sys_platform != 'linux'", "inhouse"],
                '[project.optional-dependencies]\nx = ["colour"]\n[dependency-groups]\ndev = ["colour"]\n'
                '[build-system]\nrequires = ["missing"]\nbuild-backend = "missing"\n')
    fleet.public.wheels.append(wheel(fleet.files, "greet", "1.1"))
    elsewhere = text.replace(f"127.0.0.1:{fleet.public.port}", "HOST/mirror").replace("\n", "\r\n")
    versions = built(fleet, elsewhere, "lock")
    fleet.public.wheels.pop()
    assert versions == {**GREET, "forked": "1.0", "inhouse": "9.0", "mine": "1"}


@pytest.mark.not_core
def test_a_lock_is_checked(fleet, tmp_path):
    text = lock(fleet, tmp_path, ["colour"])
    digest = hashlib.sha256((fleet.files / "colour-1.0-py3-none-any.whl").read_bytes()).hexdigest()
    fails(fleet, text.replace(digest, "0" * 64), "Hash mismatch", build="lock")
    fails(fleet, text.replace(">=3.9", ">=3.99"), "requires Python >=3.99", "--env", build="lock")
    fails(fleet, "words==1.0", "not valid TOML", build="lock")
    fails(fleet, "", "no project", build="lock")
    fails(fleet, lock(fleet, tmp_path, ["colour"], "[tool.uv]\nenvironments = [\"sys_platform == 'darwin'\"]"),
          "only for", "darwin", build="lock")


@pytest.mark.not_core
@pytest.mark.parametrize("source", ['editable = "../lib"', 'directory = "../lib"',
                                    f'git = "https://HOST/lib#{"1" * 40}"'])
def test_a_lock_with_another_source_is_refused(fleet, source):
    text = ('version = 1\nrequires-python = ">=3.9"\n'
            f'[[package]]\nname = "lib"\nversion = "1"\nsource = {{ {source} }}\n'
            '[[package]]\nname = "mine"\nversion = "1"\nsource = { virtual = "." }\n'
            'dependencies = [{ name = "lib" }]\n')
    fails(fleet, text, "lib", "--packages .venv", build="lock")


def header(*lines):
    return "".join(f"# {line}".rstrip() + "\n" for line in ("/// script", *lines, "///"))


@pytest.mark.not_core
def test_a_scripts_header_gives_its_dependencies(fleet):
    text = header('requires-python = ">=3.9, !=3.10.*"', "", "dependencies = [", '  "greet",  # why', "]")
    assert built(fleet, text.replace("\n", "\r\n").rstrip(), "script") == GREET
    assert built(fleet, header(), "script") == {}
    assert built(fleet, header('dependencies = ["inhouse"]', "[[tool.uv.index]]", f'url = "{fleet.public.url}"'),
                 "script") == {"inhouse": "9.0"}


@pytest.mark.not_core
@pytest.mark.parametrize("text, words", [
    ("import pandas\n", "has no header"),
    (header('requires-python = "<3.9"'), "requires Python <3.9"),
    (header('requires-python = "3.11"'), "write a version specifier"),
    (header('dependencies = "greet"'), "must be a list of strings"),
    (header('dependencies = ["greet\\n--no-binary greet"]'), "is not a requirement"),
    (header('dependencies = ["words"]', "[tool.uv.sources]", 'words = { path = "../words" }'), "a URL or a path"),
    (header("[[tool.uv.index]]", 'url = "https://HOST/other"'), "does not list the index"),
    (header('dependencies = ["words"]', "[tool.uv]", 'sources.words.index = "a"',
            'index = [{ name = "a", url = "https://HOST/other", explicit = true }]'), "does not list the index"),
    (header("[tool.uv]", 'find-links = ["wheels"]'), "does not support 'find-links'"),
    (header('dependencies = ["words"]', "[tool.uv]", 'exclude-newer = "2001-01-01T00:00:00Z"'), "No solution found")])
def test_a_header_that_cannot_work_is_refused(fleet, text, words):
    fails(fleet, text, words, build="script")

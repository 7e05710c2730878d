# SPDX-License-Identifier: Apache-2.0
"""Projects, scripts and locks as uv makes them: the jobs get what the real uv installs from the same indexes."""

import hashlib
import json
import re
import subprocess
import sys
import warnings
from pathlib import Path

import pytest
from builds import PYTHON, UV, needs_uv, wheel
from cli import JOB, LOCAL, OK, USAGE, Client

from harness import eventually
from python_client import millrace
from suite import conda
from wheels import Index, make_wheel, make_wheel_of

pytestmark = needs_uv
SHOW = """import importlib.metadata as m
print(*sorted(f"{one.name}-{one.version}{one.read_text('ORIGIN') or ''}" for one in m.distributions()))
"""
PROJECT = '[project]\nname = "My-Study"\nversion = "1.2"\nrequires-python = ">=3.9"\n'
BACK_END = '[build-system]\nrequires = ["uv_build"]\nbuild-backend = "uv_build"\n'
CPU = '{ name = "cpu", url = "CPU", explicit = true }'


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory, request):
    """The operator lists the index `cpu`, which needs a password, before `main`. Each has its own twin 1.0.
    With a parameter, there is a second Python."""
    other = {"other": {"interpreter": conda.python()}} if hasattr(request, "param") else {}
    folder = tmp_path_factory.mktemp("projects")
    main = Index([wheel(folder, "tensor", "2.0"), wheel(folder, "base", "2.0"), wheel(folder, "base", "1.5"),
                  wheel(folder, "model", requires=["base>=2"]), wheel(folder, "twin"),
                  make_wheel_of(folder, "cloudpickle")])
    cpu = Index([wheel(folder, "tensor", "1.5+cpu", requires=["base"]), wheel(folder, "base"),
                 make_wheel(folder / "cpu", "twin", "1.0", {"twin-1.0.dist-info/ORIGIN": "@cpu"})], login="me:word")
    (folder / "environments.json").write_text(json.dumps({
        "python3": {"interpreter": PYTHON}, **other,
        "builder": {"uv": UV, "indexes": [cpu.url.replace("//", "//me:word@"), main.url]}}))
    (folder / "keys").write_text(f"ann:{hashlib.sha256(b'ann').hexdigest()}\n")
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments.json",
                                MILLRACE_PROGRAM_KEY_FILE=folder / "keys")
    fleet.main, fleet.cpu = main, cpu
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2)
    eventually(lambda: all(one["versions"] for one in fleet.call("GET", "/environments").json()["environments"]), 60)
    with main, cpu:
        yield fleet
    fleet.workers[0].stop()


class User:
    def __init__(self, fleet, home):
        self.fleet, self.url = fleet, fleet.gateways[0].url
        self.client = Client(self.url, MILLRACE_API_KEY="ann", XDG_CACHE_HOME=home)
        self.env = {"HOME": str(home), "PATH": "/usr/bin:/bin", "UV_PYTHON": PYTHON, "UV_PYTHON_DOWNLOADS": "never",
                    "UV_DEFAULT_INDEX": fleet.main.url, "UV_INDEX_CPU_USERNAME": "me", "UV_INDEX_CPU_PASSWORD": "word",
                    "MILLRACE_URL": self.url, "MILLRACE_API_KEY": "ann",
                    "PYTHONPATH": str(Path(millrace.__file__).parents[1])}

    def write(self, files):
        for name, text in files.items():
            Path(name).parent.mkdir(parents=True, exist_ok=True)
            Path(name).write_text(text.replace("CPU", self.fleet.cpu.url).replace("MAIN", self.fleet.main.url))

    def uv(self, *words):
        return subprocess.check_output([UV, "-q", *words], env=self.env, text=True).strip()

    def run(self, packages, *words, verb="run", **more):
        """Returns the output, and the messages without those about progress."""
        ended = self.client.run(verb, "--packages", packages, *words or ("--", "python3", "-c", SHOW), input="", **more)
        return ended.stdout.strip(), re.sub(r".*the fleet is building.*\n|2 of 2 done.\n", "", ended.stderr)

    def warnings_of_executor(self, packages, **more):
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always", RuntimeWarning)
            millrace.Executor(self.url, key="ann", packages=packages, **more).__enter__().shutdown()
        return "".join(f"{one.message}\n" for one in caught if one.category is RuntimeWarning)


@pytest.fixture
def user(fleet, tmp_path, monkeypatch):
    (tmp_path / "work" / ".git").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "work")
    return User(fleet, tmp_path)


def script(text):
    return "".join(f"# {line}\n" for line in ("/// script", *text.splitlines(), "///")) + SHOW


@pytest.mark.not_core(but=["explicit"])
@pytest.mark.parametrize("dependencies, settings, expected", [
    (["Tensor", "twin"], f'index = [{CPU}]\nsources.tensor.index = "cpu"', "base-2.0 tensor-1.5+cpu twin-1.0"),
    (["tensor", "twin"], 'index = [{ name = "a", url = "MAIN" }, { name = "cpu", url = "CPU" }]\n'
                         'sources.twin.index = "cpu"', "tensor-2.0 twin-1.0@cpu"),
    (["tensor", "twin"], f"index = [{CPU}]\n"
                         """sources.tensor = [{ index = "cpu", marker = "sys_platform == 'linux'" }]\n"""
                         """sources.twin = [{ index = "cpu", marker = "sys_platform != 'linux'" }]""",
     "base-2.0 tensor-1.5+cpu twin-1.0"),
    (["model"], f'index = [{CPU}, {{ name = "unused", url = "MAINx", explicit = true }}]\nsources.base.index = "cpu"',
     "base-2.0 model-1.0"),
    (["model"], f'index = [{CPU}]\noverride-dependencies = ["base<2"]', "base-1.5 model-1.0"),
    (["base"], f'index = [{CPU}]\nconstraint-dependencies = ["base<2"]', "base-1.5"),
    (["tensor", "model"], f'index = [{CPU}, {{ name = "a", url = "MAIN" }}]\nsources.model.index = "a"',
     "base-2.0 model-1.0 tensor-2.0"),
], ids=["explicit", "tied", "markers", "indirect", "override", "constraint", "mixed"])
def test_each_form_installs_what_uv_installs(user, dependencies, settings, expected):
    text = f"dependencies = {dependencies}\n[tool.uv]\n{settings}\n"
    user.write({"fit.py": script(text), "pyproject.toml": PROJECT + text})
    found = {name: user.run(name) for name in ("fit.py", "pyproject.toml")}
    assert user.uv("run", "fit.py") == user.uv("run", "python", "-c", SHOW) == expected
    user.uv("lock", "--script", "fit.py")
    user.uv("export", "--output-file", "pylock.toml")
    found |= {name: user.run(name) for name in ("fit.py.lock", "uv.lock", "pylock.toml")}
    assert found == dict.fromkeys(found, (expected, ""))


@pytest.mark.not_core
def test_the_default_index_is_searched_last(user):
    user.write({"fit.py": script('dependencies = ["base"]\n[tool.uv]\n'
                                 'index = [{ url = "MAIN", default = true }, { name = "cpu", url = "CPU" }]')})
    assert user.run("fit.py")[0] == user.uv("run", "fit.py") == "base-1.0"


@pytest.mark.not_core
def test_a_script_must_define_the_index_that_it_names(user):
    user.write({"fit.py": script('dependencies = ["base"]\n[tool.uv]\nsources.base.index = "ours"')})
    assert "[[tool.uv.index]]" in user.run("fit.py", status=JOB)[1]


@pytest.mark.not_core
def test_only_a_stale_lock_is_refused(user):
    text = PROJECT + """dependencies = [  # why
    "Base (<3.0, >=01.5)",
    "twin >=1.0-RC1 ; python_version > '3'", "cloudpickle",
]
optional-dependencies.more = ["model"]
"""
    user.write({"pyproject.toml": text})
    user.uv("lock")
    assert user.run("uv.lock")[1] == ""
    for old, new, name in ("<3.0", "<2", "base"), ('"Base', "#", "base"), ("# why", '"tensor",', "tensor"):
        user.write({"pyproject.toml": text.replace(old, new)})
        assert f"differ in '{name}'; run `uv lock`" in user.run("uv.lock", status=JOB)[1]
    code = "import millrace\nwith millrace.Executor(packages='uv.lock') as fleet: fleet.submit(abs, 1).result()"
    ended = subprocess.run([PYTHON, "-c", code], env=user.env, capture_output=True, text=True, check=False)
    assert ended.returncode and "differ in 'tensor'" in ended.stderr


def locked(fleet, name, version, more="", host=None):
    """A package of a pylock.toml, without `index`, as pip writes it."""
    file = next(one for one in fleet.main.wheels if one.name.startswith(f"{name}-{version}-"))
    return (f'[[packages]]\nname = "{name}"\nversion = "{version}"\n{more}\n[[packages.wheels]]\n'
            f'url = "http://127.0.0.1:{(host or fleet.main).port}/files/{file.name}"\n'
            f'hashes.sha256 = "{hashlib.sha256(file.read_bytes()).hexdigest()}"\n')


@pytest.mark.not_core
def test_a_pylock_gives_its_default_groups_and_its_hashes_are_checked(fleet, user):
    text = ('lock-version = "1.0"\ndefault-groups = ["default"]\n'
            + locked(fleet, "twin", "1.0", """marker = '"default" in dependency_groups'""")
            + locked(fleet, "model", "1.0", '''marker = "'dev' in dependency_groups or 'default' in extras"''')
            + locked(fleet, "base", "1.5", '''marker = "'new' not in extras"'''))
    user.write({"pylock.toml": text, "pylock.bad.toml": re.sub("[0-9a-f]{64}", "0" * 64, text)})
    assert user.run("pylock.toml") == ("base-1.5 twin-1.0", "")
    assert "Hash mismatch" in user.run("pylock.bad.toml", status=JOB)[1]


@pytest.mark.not_core
def test_the_hosts_of_a_pylock_are_not_asked(fleet, user):
    with Index(fleet.main.wheels) as other:
        text = 'lock-version = "1.0"\n' + locked(fleet, "base", "1.5", f'index = "{other.url}"', other)
        user.write({"pylock.toml": text, "pylock.new.toml": text.replace('"1.5"', '"7+cpu"')})
        assert user.run("pylock.toml") == ("base-1.5", "")
        assert "which the fleet does not list" in user.run("pylock.new.toml", status=JOB)[1]
        assert other.requests == []


PACKAGE = 'lock-version = "1.0"\n[[packages]]\nname = "base"\n'
NEEDS_BASE = PROJECT + 'dependencies = ["base"]\n[tool.uv]\n'
REFUSED = [
    ("pyproject.toml", "[tool.ruff]", "no [project]"),
    ("pyproject.toml", PROJECT + 'dynamic = ["dependencies"]', "dynamic"),
    ("pyproject.toml", PROJECT + '[tool.poetry.dependencies]\nbase = "^1"', "poetry export"),
    ("pyproject.toml", PROJECT + '[[tool.pdm.source]]\nurl = "MAIN"', "pdm export"),
    ("pyproject.toml", PROJECT + 'dependencies = ["my_study[all]"]', "its own extras"),
    ("pyproject.toml", PROJECT + 'dependencies = ["base @ MAINbase.whl"]', "a URL or a path"),
    ("pyproject.toml", NEEDS_BASE + 'override-dependencies = ["base @ MAINbase.whl"]', "a URL or a path"),
    ("pyproject.toml", NEEDS_BASE + 'sources.base.index = "ours"', "does not define"),
    ("pyproject.toml", NEEDS_BASE + "sources.base.workspace = true", "name uv.lock"),
    ("pyproject.toml", NEEDS_BASE + 'sources.base = { index = "a", marker = "a\\n-e ." }', "not a marker"),
    ("pylock.toml", 'lock-version = "2.0"', "lock-version 1"),
    ("pylock.toml", PACKAGE + 'version = "1.5"', "no SHA-256"),
    ("pylock.toml", PACKAGE + 'version = "1.5\\n-e ."\nindex = "MAIN"', "not a requirement"),
    ("pylock.toml", PACKAGE + 'archive.url = "MAINbase.whl"', "a URL or a path"),
    ("pylock.toml", PACKAGE + 'directory.path = "a/../../base"', "local package")]


@pytest.mark.not_core
@pytest.mark.parametrize("name, text, words", REFUSED, ids=range(len(REFUSED)))
def test_what_the_builder_cannot_follow_is_refused(fleet, user, name, text, words):
    user.write({name: text})
    fleet.main.requests.clear()
    assert words in user.run(name, "--env", "python3", "--", "true", status=JOB)[1]
    assert fleet.main.requests == []


@pytest.mark.not_core(but=[".-src"])
@pytest.mark.parametrize("folder, source", [(".", "src"), ("code/study", "")])
def test_a_project_has_its_own_package_version_and_scripts(user, folder, source):
    user.write({f"{folder}/pyproject.toml": f'{PROJECT}[project.scripts]\nfit = "my_study:main"\n{BACK_END}'
                                            f'[tool.uv.build-backend]\nmodule-root = "{source}"',
                f"{folder}/{source}/my_study/__init__.py": "from importlib.metadata import version\n"
                                                           "def main(): print(version('my-study'))"})
    assert user.uv("--directory", folder, "run", "fit") == "1.2"
    user.uv("--directory", folder, "export", "--output-file", "pylock.toml")
    user.uv("--directory", folder, "export", "--output-file", "r.txt")
    user.run(f"{folder}/pylock.toml", "--with", folder, "--", "python3", "-c", "from my_study import main")
    Path(folder, "pylock.toml").unlink()
    for name in "uv.lock", "r.txt", "pyproject.toml":  # the last is refused beside a lock
        assert user.run(f"{folder}/{name}", "--with", folder, "--", "fit")[0] == "1.2"
        Path(folder, name).unlink()


@pytest.mark.not_core
def test_calls_import_the_package_of_a_locked_project(user):
    user.write({"pyproject.toml": f'{PROJECT}dependencies = ["cloudpickle"]\n{BACK_END}', "main.py": """import millrace
def version():
    import my_study
    return my_study.VERSION
with millrace.Executor(packages="uv.lock") as fleet:
    print(fleet.submit(version).result())""",
                "src/my_study/__init__.py": "import importlib.metadata as m\nVERSION = m.version(__name__)"})
    assert user.uv("run", "python", "-Werror::RuntimeWarning", "main.py") == "1.2"


@pytest.mark.not_core
def test_a_project_imports_the_members_of_its_workspace(user):
    user.write({"pyproject.toml": PROJECT + 'dependencies = ["lib"]\n[tool.uv]\nworkspace.members = ["parts/*"]\n'
                                            "sources.lib.workspace = true",
                "parts/a/pyproject.toml": f'{BACK_END}[project]\nname = "lib"\nversion = "3"\ndependencies = ["twin"]',
                "parts/a/src/lib/__init__.py": SHOW})
    line = "python3", "-c", "import lib"
    assert user.uv("run", *line) == user.run("uv.lock", "--with", ".", "--", *line)[0] == "lib-3 twin-1.0"
    user.uv("export", "--output-file", "r.txt")
    user.write({"r.txt": "--index-url MAIN\n" + Path("r.txt").read_text()})  # the fleet's first index has another twin
    assert user.run("r.txt", "--with", ".", "--", *line) == ("lib-3 twin-1.0", "")


@pytest.mark.not_core
def test_a_plain_export_keeps_its_pins_and_follows_the_sources_of_its_project(user):
    user.write({"pyproject.toml": f'{PROJECT}dependencies = ["model", "twin"]\n{BACK_END}[tool.uv]\nindex = [{CPU}]\n'
                                  'sources.twin.index = "cpu"\noverride-dependencies = ["base>1"]'})
    user.uv("export", "--upgrade-package", "base==1.5", "--output-file", "r.txt")
    assert "\n-e .\n" in Path("r.txt").read_text()
    assert user.run("r.txt") == ("base-1.5 model-1.0 my-study-1.2 twin-1.0@cpu", "")


@pytest.mark.not_core
def test_an_editable_line_brings_the_dependencies_and_extras_of_its_project(user):
    text = PROJECT + 'dependencies = ["base==1"]\n[project.optional-dependencies]\na = ["my-study[b]"]\nb = ["twin"]\n'
    user.write({"pyproject.toml": text, "r.txt": "-e .[a]", "wrong.txt": "-e .[c]"})
    assert user.run("r.txt") == ("base-1.0 my-study-1.2 twin-1.0@cpu", "")
    assert "no extra 'c'" in user.run("wrong.txt", status=JOB)[1]
    user.write({"pyproject.toml": PROJECT + 'dynamic = ["dependencies"]'})
    assert "is an editable install" in user.run("r.txt", status=JOB)[1]
    user.write({"pyproject.toml": PROJECT + 'urls.a = "https://me:word@127.0.0.1/"'})
    assert "password" in user.run("r.txt", status=LOCAL)[1]


@pytest.mark.not_core
@pytest.mark.parametrize("named, other, text, is_refused", [
    ("a/fit.py", "a/fit.py.lock", "", 1), ("a/fit.py", "a/uv.toml", "", 1), ("a/fit.py", "a/uv.lock", "", 0),
    ("pyproject.toml", "uv.lock", "", 1), ("pyproject.toml", "poetry.lock", "", 1),
    ("a/fit.py", ".python-version", "# why\r\ncpython@3.1.4\r\n", 1), ("pyproject.toml", ".python-version", "3.99", 1),
    ("a/fit.py", ".python-version", f"3.{sys.version_info[1]}.99", 0), ("a/fit.py", ".python-version", "system", 0),
    ("a/fit.py", "../.python-version", "3.99", 0)], ids=range(10))
def test_a_file_that_decides_versions_here_is_not_ignored(user, named, other, text, is_refused):
    user.write({"a/fit.py": script(""), "pyproject.toml": PROJECT, other: text})
    said = user.run(named, "--", "echo", ":::", "1", "2", verb="sweep", status=LOCAL if is_refused else OK)[1]
    if is_refused:
        assert other in said
        with pytest.raises(ValueError, match=re.escape(other)):
            user.warnings_of_executor(named)
    else:
        assert said == user.warnings_of_executor(named) == ""


@pytest.mark.not_core
def test_a_named_environment_overrides_the_pinned_version_of_python(user):
    user.write({"fit.py": script(""), ".python-version": "3.99"})
    assert user.run("fit.py", "--env", "python3", "--", "echo")[1] == ""
    assert user.warnings_of_executor("fit.py", env="python3") == ""


@pytest.mark.part("systems")
@pytest.mark.skipif(not conda.is_available(), reason="no micromamba")
@pytest.mark.parametrize("fleet", ["python"], indirect=True)
def test_a_list_is_built_for_the_python_that_it_requires_or_has_wheels_for(fleet, user, tmp_path):
    minor = fleet.call("GET", "/environments").json()["environments"][1]["versions"]["python"].split(".")[1]
    fleet.main.wheels.append(wheel(tmp_path, "recent", tag=f"cp3{minor}-none-any"))
    user.write({"fit.py": script(f'requires-python = "==3.{minor}.*"'), "list.txt": "recent", "bad.txt": "absent"})
    line = "--", "python3", "-c", "import sys; print(sys.version_info[1])"
    assert user.run("fit.py", *line) == (minor, "")
    output, said = user.run("list.txt", *line)
    assert output == minor and "--env other" in said
    user.run("list.txt", "--env", "python3", *line, status=JOB)
    assert user.run("bad.txt", status=JOB)[1].count("the build of bad.txt failed") == 1


@pytest.mark.not_core
def test_calls_get_all_layers_of_uv_run_and_no_warning(user):
    user.write({"pyproject.toml": PROJECT + 'dependencies = ["base<2", "twin", "cloudpickle"]', "main.py": """
import importlib.metadata, millrace
with millrace.Executor(packages="local") as fleet:
    print(*fleet.map(importlib.metadata.version, ["base", "model", "twin"]))"""})
    assert user.uv("run", "--with", "model", "python", "-Werror::RuntimeWarning", "main.py") == "2.0 1.0 1.0"


@pytest.mark.not_core
def test_both_clients_name_the_files_of_a_virtual_environment_that_stay_here(user):
    user.uv("venv")
    assert user.run(".venv") == ("", "")
    user.write({".venv/nltk_data/words": ""})
    _, refusal = user.run(".venv", status=USAGE)
    assert refusal.count("nltk_data") == user.warnings_of_executor(".venv").count("nltk_data") == 1

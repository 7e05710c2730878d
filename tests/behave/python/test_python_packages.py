# SPDX-License-Identifier: Apache-2.0
"""Executor(packages=, variables=) with a virtual environment, on a real fleet without a builder."""
import hashlib
import importlib
import json
import os
import pathlib
import pickle
import re
import subprocess
import traceback
import warnings

import numpy
import pytest

from cli import environment
from lacking import LANDLOCK, lacking
from python_client import PACKAGE, millrace
from millrace._executor.packing import input_head
from millrace._http.gateways import Gateways
from wheels import install, install_editable, make_venv, make_wheel, make_wheel_of, site_packages

PYTHON = "/usr/bin/python3"
KEY = "one"
SECRET = "s3cret =&?% é\n\"value"
FILES_MAX = 3000


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("settings")
    (folder / "environments.json").write_text(json.dumps({
        "sh": {"interpreter": "/bin/sh"}, "python3": {"interpreter": PYTHON, "modules": ["numpy"]},
        "second": {"interpreter": PYTHON}}))
    (folder / "keys").write_text(f"ann:{hashlib.sha256(KEY.encode()).hexdigest()}\n")
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments.json",
                                MILLRACE_PROGRAM_KEY_FILE=folder / "keys", MILLRACE_PACKAGES_FILES_MAX=FILES_MAX)
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2)
    return fleet


@pytest.fixture(autouse=True)
def settings(fleet, tmp_path, monkeypatch):
    monkeypatch.setenv("MILLRACE_URL", fleet.gateways[0].url)
    monkeypatch.setenv("MILLRACE_API_KEY", KEY)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))


@pytest.fixture
def requests(monkeypatch):
    """The method and the URL of each request of this process."""
    sent, send = [], Gateways.send

    def recording(self, request, *more, **options):
        sent.append(f"{request.method} {request.path}")
        return send(self, request, *more, **options)
    monkeypatch.setattr(Gateways, "send", recording)
    return sent


@pytest.fixture
def venv(tmp_path):
    """Has the module `greet`, with a content that no other test has sent."""
    return make_venv(tmp_path / "venv", [greet(tmp_path, "1")])


def greet(folder, version):
    return make_wheel(folder, "greet", version, {"greet.py": f"VERSION = {version!r}  # {folder}"})


def call(executor, text):
    """Evaluates an expression on the fleet."""
    return executor.submit(eval, text, {}).result()


GREET = "__import__('greet').VERSION"
BOTH = f"{GREET}, __import__('os').environ['TOKEN']"


def run_in(venv, folder, text):
    """Runs a script with the Python of a virtual environment, in which millrace is an editable install."""
    install(venv, make_wheel_of(folder, "cloudpickle"))
    install_editable(venv, "millrace-fleet", PACKAGE)
    (folder / "script.py").write_text(text)
    variables = {name: os.environ[name] for name in ("MILLRACE_URL", "MILLRACE_API_KEY", "XDG_CACHE_HOME")}
    done = subprocess.run([venv / "bin" / "python", folder / "script.py"], env=environment(**variables),
                          capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stderr
    return done


# ---- packages ---------------------------------------------------------------------------------

def test_local_sends_the_virtual_environment_of_the_program_with_progress_bars(venv, tmp_path):
    install(venv, make_wheel_of(tmp_path, "tqdm"))
    done = run_in(venv, tmp_path, """
import importlib.util, greet, millrace
def look(_):
    return greet.VERSION, importlib.util.find_spec("numpy")
with millrace.Executor(packages="local", progress=True) as fleet:
    print(set(fleet.map(look, range(20))))
""")
    assert done.stdout == "{('1', None)}\n"
    assert "packing packages: 100%" in done.stderr and "uploading packages: 100%" in done.stderr


@pytest.fixture(params=["", *["namespaces"] * (LANDLOCK > 0)])
def each_sandbox(fleet, request):
    """The only worker that takes jobs lacks these features of the kernel."""
    if not request.param:
        yield
        return
    fleet.workers[-1].stop()
    worker = fleet.start_worker(within=lacking(request.param), MILLRACE_KINDS="run")
    assert worker.events("landlock")
    yield
    worker.stop()
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2)


@pytest.mark.not_core
@pytest.mark.usefixtures("each_sandbox")
def test_an_editable_install_is_sent_with_the_program_even_if_nothing_imports_it_here(venv, tmp_path, requests):
    (tmp_path / "project" / "mine").mkdir(parents=True)
    install_editable(venv, "mine", tmp_path / "project", "4.2")
    command = "import mine, importlib.metadata as m; print(mine.VALUE, m.version('mine'))"
    for value in 1, 2:
        (tmp_path / "project" / "mine" / "__init__.py").write_text(f"VALUE = {value}")
        with millrace.Executor(packages=venv) as executor:
            assert call(executor, "__import__('mine').VALUE") == value
            child = executor.submit(subprocess.check_output, ["python3", "-c", command], cwd="/")
            assert child.result() == b"%d 4.2\n" % value
    assert requests.count("PUT /packages") == 1


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


@pytest.mark.not_core
def test_files_that_stay_out_of_the_archive_are_named(venv, tmp_path):
    write(tmp_path / "project", {"lib/__init__.py": "", "lib/.env": "secret"})
    install_editable(venv, "mine", tmp_path / "nowhere")
    site = site_packages(venv)
    write(site, {"mine.pth": "import mine_finder\n",
                 "mine_finder.py": f"MAPPING = {{'mine': '{tmp_path}/project/lib'}}"})
    with next(site.glob("mine-*/RECORD")).open("a") as record:
        record.write("mine.pth,,\nmine_finder.py,,\n")
    with pytest.warns(Warning, match="left out of the packages"), millrace.Executor(packages=venv):
        pass


@pytest.mark.not_core
@pytest.mark.parametrize("first", ["import pk", ""])
def test_an_editable_install_does_not_replace_the_module_that_the_program_imports(venv, tmp_path, first):
    names = "pk", "greet", "colorsys"  # beside the script, installed, and of the standard library
    write(tmp_path, {"pk.py": "", **{f"project/src/{name}/__init__.py": "IS_EDITABLE = True" for name in names}})
    install_editable(venv, "pk", tmp_path / "project" / "src")
    done = run_in(venv, tmp_path, f"""
import importlib, millrace
{first}
def look():
    return [hasattr(importlib.import_module(name), "IS_EDITABLE") for name in {names}]
with millrace.Executor(packages="local") as fleet:
    print(fleet.submit(look).result(), look())
""")
    assert (done.stdout, done.stderr) == ("[False, False, False] [False, False, False]\n", "")


@pytest.mark.not_core
@pytest.mark.parametrize("files, remedy", [([], "send it with Executor(files="), (["."], "relative path conf/scale.")])
def test_a_file_outside_an_editable_package_is_named_with_the_cause(venv, tmp_path, files, remedy):
    write(tmp_path / "project", {"conf/scale": "3", "src/pk/__init__.py": """
import pathlib
FILE = pathlib.Path(__file__).parents[2] / "conf/scale"
SCALE = int(FILE.read_text()) if FILE.exists() else 1
def scale(): return SCALE
def read(): return FILE.read_text()
"""})
    install_editable(venv, "pk", tmp_path / "project" / "src")
    done = run_in(venv, tmp_path, f"""
import os, sys, millrace, pk
os.chdir({str(tmp_path / "project")!r})
with millrace.Executor(packages="local", files={files}) as fleet:
    print(fleet.submit(pk.scale).exception(), file=sys.stderr)
    print(*fleet.submit(pk.read).exception().__notes__)
""")
    for text in done.stdout, done.stderr:
        assert f"{tmp_path}/project/conf/scale exists here, but a path from a module's __file__" in text
        assert remedy in text
    assert re.search("other values than this process in pk.SCALE.*__file__ that leaves the package", done.stderr)


@pytest.mark.not_core
def test_an_ignored_module_of_an_editable_install_is_sent_only_if_something_imports_it(venv, tmp_path):
    write(tmp_path / "repository", {
        ".git/HEAD": "", ".gitignore": "*_local.py\n", "project/pyproject.toml": "", "project/secrets_local.py": "",
        "project/pk/__init__.py": "import needed_local", "project/pk/settings_local.py": "",
        "project/needed_local.py": "", "project/late_local.py": ""})
    install_editable(venv, "pk", tmp_path / "repository" / "project")

    def look():
        import glob
        import late_local  # noqa: F401
        return sorted(glob.glob("**/*_local.py", recursive=True))
    with (millrace.Executor(packages=venv, accept_differences=True) as executor,
          warnings.catch_warnings(action="ignore")):
        assert executor.submit(look).result() == ["late_local.py", "needed_local.py", "pk/settings_local.py"]


@pytest.mark.not_core
def test_the_notice_of_omitted_files_names_none_that_was_sent(venv, tmp_path, monkeypatch):
    write(tmp_path / "project", {
        ".gitignore": "local_settings.py\ngenerated/\n*.log\n", "run.log": "", "src/pk/__init__.py": "",
        "src/pk/local_settings.py": "", "src/pk/generated/table.py": "", "src/pk/.hidden": ""})
    install_editable(venv, "pk", tmp_path / "project" / "src")
    monkeypatch.chdir(tmp_path / "project")
    with pytest.warns(UserWarning, match=r"left out of the program: 1 by .gitignore \(run.log\); to"):
        with millrace.Executor(packages=venv, files=[".", "src/pk/.hidden"]) as executor:
            sent = ["pk/local_settings.py", "pk/generated/table.py", "src/pk/.hidden"]
            assert all(executor.map(os.path.exists, sent))


@pytest.mark.not_core
def test_packages_are_packed_and_uploaded_only_when_needed(venv, tmp_path, requests, monkeypatch):
    def version():
        with millrace.Executor(packages=str(venv)) as executor:
            return call(executor, GREET), requests.count("PUT /packages")
    assert version() == ("1", 1)
    (remembered,) = (tmp_path / "cache").glob("millrace/packages/*")
    before = remembered.stat().st_ino
    assert version() == ("1", 1)
    assert remembered.stat().st_ino == before  # packing replaces the file
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "other"))
    assert version() == ("1", 1)
    install(venv, greet(tmp_path, "2"))
    assert version() == ("2", 2)


@pytest.mark.not_core
@pytest.mark.parametrize("name", [None, "lost"])
def test_packages_that_the_fleet_lost_are_sent_again(fleet, venv, requests, name):
    with millrace.Executor(packages=venv) as executor:
        assert call(executor, GREET) == "1"
        for path in pathlib.Path(fleet.blob_dir).rglob("*"):
            if path.is_file():
                path.unlink()
        assert list(executor.map(eval, [GREET] * 9, [{}] * 9, name=name)) == ["1"] * 9
    assert requests.count("PUT /packages") == 2


@pytest.mark.not_core
def test_two_executors_have_different_versions_at_the_same_time(venv, tmp_path):
    other = make_venv(tmp_path / "other", [greet(tmp_path, "2")])
    with millrace.Executor(packages=venv) as one, millrace.Executor(packages=other) as two:
        assert [call(executor, GREET) for executor in (one, two, one, two)] == ["1", "2", "1", "2"]


@pytest.mark.not_core(but=["None"])
@pytest.mark.parametrize("name", [None, "blobs"])
def test_a_job_with_packages_has_room_for_the_most_blobs_that_the_client_names(venv, name):
    pieces = [pickle.PickleBuffer(bytearray([number]) * 300_000) for number in range(20)]
    with millrace.Executor(packages=venv) as executor:
        texts = ["sum(bytes(piece)[0] for piece in pieces)"] * 2
        assert list(executor.map(eval, texts, [{"pieces": pieces}, {"pieces": pieces}], name=name)) == [190, 190]


@pytest.mark.not_core
def test_a_missing_module_gets_the_advice_that_applies(venv):
    def advice(**options):
        with millrace.Executor(**options) as executor:
            return "\n".join(executor.submit(importlib.import_module, "absent").exception().__notes__)
    assert 'Executor(packages="local")' in advice()
    assert f"Install its package in {venv}." in advice(packages=venv) and "env=" not in advice(packages=venv)


@pytest.mark.not_core
@pytest.mark.parametrize("name, here", [("as_object", "1.0"), ("as_module", "4"), ("as_result", "3"), ("same", "2.1")])
def test_another_major_version_of_a_package_in_a_call_is_refused(venv, tmp_path, monkeypatch, name, here):
    install(venv, make_wheel(tmp_path, "models", "2.0", {f"{name}.py": "class Model: pass"}))
    (tmp_path / "site-packages" / f"{name}-{here}.dist-info").mkdir(parents=True)
    (tmp_path / "site-packages" / f"{name}.py").write_text("class Model: pass")
    monkeypatch.syspath_prepend(tmp_path / "site-packages")
    module = importlib.import_module(name)
    calls = {"as_module": (bool, module), "as_result": (eval, f"__import__('{name}').Model()")}
    with millrace.Executor(packages=venv) as executor:
        error = executor.submit(*calls.get(name, (bool, module.Model()))).exception()
    assert error is None if name == "same" else f"has {name} {here} and {venv} has 2.0," in str(error)


def test_the_note_about_numpy_follows_the_packages_and_not_the_environment(venv, tmp_path):
    install(venv, make_wheel(tmp_path, "numpy", "99.0", {"numpy/__init__.py": "__version__ = '99.0'"}))
    with millrace.Executor(packages=venv) as executor:
        assert call(executor, "__import__('numpy').__version__") == "99.0"
        error = executor.submit(eval, "__import__('numpy').float").exception()
    assert f"numpy {numpy.__version__} and {venv} has 99.0," in error.__notes__[0]


# ---- variables --------------------------------------------------------------------------------

def test_variables_reach_the_calls_and_no_url_record_log_or_repr(fleet, requests):
    variables = {"TOKEN": SECRET, "EMPTY": "", "PYTHONHASHSEED": "7"}
    expected = subprocess.check_output([PYTHON, "-c", "print(hash('a'))"], env={"PYTHONHASHSEED": "7"})
    with millrace.Executor(variables=variables, timeout=60) as executor:
        future = executor.submit(os.getenv, "TOKEN")
        assert (future.result(), executor.submit(os.getenv, "EMPTY").result()) == (SECRET, "")
        assert executor.submit(hash, "a").result() == int(expected)
        shown = [requests, vars(executor), millrace.Client().job(future.job).record, fleet.logs()]
    assert "s3cret" not in repr(shown)
    with millrace.Executor() as executor:
        assert executor.submit(os.getenv, "TOKEN").result() is None


@pytest.mark.not_core(but=["variables4-ValueError-without NUL"])
@pytest.mark.parametrize("variables, error, words", [
    ({"HOME": SECRET}, ValueError, "refuses variables=.*HOME"), ({"A B": SECRET}, ValueError, "refuses variables="),
    ({f"A={SECRET}": ""}, ValueError, "without `=`"), ({"A": SECRET.encode()}, TypeError, "A must be a str, not bytes"),
    ({"A": SECRET + "\0"}, ValueError, "without NUL"), ([f"A={SECRET}"], TypeError, "must be a dict"),
    *(({"A": "", "BIG": SECRET * count, "C": SECRET * other}, ValueError, "too long, and BIG is the longest")
      for count, other in [(10_000, 1), (200_000, 1), (150, 149)])])
def test_a_wrong_variable_is_refused_at_once_without_its_value(variables, error, words):
    with pytest.raises(error, match=words) as raised:
        millrace.Executor(variables=variables).__enter__()
    assert "s3cret" not in "".join(traceback.format_exception(raised.value))


# ---- the other interfaces ---------------------------------------------------------------------

@pytest.mark.not_core
def test_a_named_map_and_its_rerun_have_the_options_of_their_executors(venv, tmp_path):
    with millrace.Executor(packages=venv) as executor:
        named = executor.map(eval, [GREET, BOTH], [{}, {}], name="options", detach=True)
        assert [type(one.exception()) for one in named.failures()] == [KeyError]
    install(venv, greet(tmp_path, "2"))
    with millrace.Executor(packages=venv, variables={"TOKEN": SECRET}) as executor:
        assert list(executor.attach("options").rerun(eval)) == ["1", ("2", SECRET)]


def fail_one(how, name, **options):
    """Sends a map whose second call raises, or ends its process. Returns the parameters of that call's job."""
    with millrace.Executor(**options) as executor:
        (failed,) = executor.map(eval, ["0", how], [{}, {}], name=name, detach=True).failures()
    return millrace.Client().job(failed.job).record["params"]


RAISES, EXITS = "1 / 0", "__import__('os')._exit(9)"


@pytest.mark.not_core
@pytest.mark.parametrize("how", [RAISES, EXITS])
def test_a_rerun_keeps_the_packages_and_asks_for_the_variables(venv, how):
    parameters = fail_one(how, "kept", packages=venv, variables={"MODE": "a", "TOKEN": SECRET})
    pack = parameters["blob"][0].partition("/")[0]
    assert b"s3cret" not in millrace.Client().call("GET", f"/blobs/{pack}").body
    if how == RAISES:
        millrace.Client().delete_blob(pack)  # as after a day
    with millrace.Executor(variables={"MODE": "a"}) as executor:
        with pytest.raises(millrace.MillraceError, match=r"lacks: TOKEN\..*variables={'MODE': ..., 'TOKEN': ...}"):
            executor.attach("kept").rerun(max)
        assert executor.attach("kept").group.record["jobs"]["accepted"] == 2
    with millrace.Executor(variables={"MODE": "a", "TOKEN": "new"}) as executor:
        (failed,) = executor.attach("kept").rerun(lambda *_: __import__("absent")).failures()
        assert "packages of the map's earlier run" in failed.exception().__notes__[0]
        assert list(executor.attach("kept").rerun(lambda *_: eval(BOTH))) == [0, ("1", "new")]
        assert executor.submit(importlib.util.find_spec, "greet").result() is None


@pytest.mark.not_core
def test_a_rerun_names_the_remedy_if_the_fleet_has_lost_the_packages(fleet, venv):
    packages = fail_one(RAISES, "gone", packages=venv)["packages"]
    size = millrace.Client().call("GET", f"/packages/{packages}").json()["size"]
    for path in pathlib.Path(fleet.blob_dir).rglob("*"):
        if path.is_file() and path.stat().st_size == size:
            path.unlink()
    with millrace.Executor() as executor:
        with pytest.raises(millrace.MillraceError, match=r"no longer has the packages.*Executor\(packages=\)"):
            executor.attach("gone").rerun(max)
    with millrace.Executor(packages=venv) as executor:
        assert list(executor.attach("gone").rerun(lambda *_: eval(GREET))) == [0, "1"]


@pytest.mark.not_core
def test_a_rerun_keeps_the_environment_unless_the_executor_names_one():
    def rerun(**options):
        with millrace.Executor(**options) as executor:
            (failed,) = executor.attach("env").rerun(eval).failures()
        return millrace.Client().job(failed.job).record["params"]["env"]
    fail_one(RAISES, "env", env="second")
    assert [rerun(), rerun(env="python3"), rerun()] == ["second", "python3", "python3"]


@pytest.mark.not_core
@pytest.mark.parametrize("how", [RAISES, EXITS])
def test_a_map_that_was_stored_without_its_setup_is_rerun_with_the_packages_of_its_records(venv, monkeypatch, how):
    with monkeypatch.context() as patch:
        patch.setattr("millrace._executor.named_sending.input_head",
                      lambda *given, **_: input_head(*given, setup=None, origin={}, states=[]))
        fail_one(how, "earlier", packages=venv)
    with millrace.Executor() as executor:
        assert list(executor.attach("earlier").rerun(lambda *_: eval(GREET))) == [0, "1"]


def test_a_pool_has_both_options(venv):
    with millrace.Pool(packages=venv, variables={"TOKEN": SECRET}) as pool:
        assert pool.starmap(eval, [(BOTH, {})] * 3) == [("1", SECRET)] * 3


@pytest.mark.not_core
def test_joblib_has_both_options(venv, tmp_path):
    install(venv, make_wheel_of(tmp_path, "joblib"))
    assert run_in(venv, tmp_path, f"""
import joblib, millrace.joblib
with joblib.parallel_backend("millrace", packages="local", variables={{"TOKEN": "t"}}):
    for n_jobs in -1, 2:
        print(set(joblib.Parallel(n_jobs)(joblib.delayed(eval)({BOTH!r}, {{}}) for _ in range(3))))
""").stdout == "{('1', 't')}\n" * 2


@pytest.mark.not_core
def test_dask_has_both_options(venv, tmp_path):
    import dask
    for name in "dask", "toolz", "tlz", "yaml", "packaging":
        (site_packages(venv) / name).symlink_to(importlib.util.find_spec(name).submodule_search_locations[0])
    with millrace.Executor(packages=venv, variables={"TOKEN": SECRET}) as executor:
        assert dask.delayed(eval)(BOTH, {}).compute(scheduler=executor) == ("1", SECRET)


def test_the_child_of_a_fork_has_both_options(venv, tmp_path):
    assert run_in(venv, tmp_path, f"""
import os, millrace
os.chdir({str(tmp_path)!r})
fleet = millrace.Executor(packages="venv", variables={{"TOKEN": "t"}})
os.chdir("/")
if os.fork():
    os.wait()
else:
    print(*fleet.submit(eval, {BOTH!r}, {{}}).result())
""").stdout == "1 t\n"

# SPDX-License-Identifier: Apache-2.0
"""The packer of virtual environments (clients/python/millrace/packer), run from its zip file as the clients run it."""
import gzip
import hashlib
import io
import json
import os
import platform
import random
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import zipfile

import pytest

from harness import LONG
from wheels import (PACKER, install, install_editable, make_packer, make_venv, make_wheel, make_wheel_of, pip_wheels,
                    site_packages)

PYTHON = "{}.{}".format(*sys.version_info)
SITE = f"lib/python{PYTHON}/site-packages"
PLATFORM = {"abi": sysconfig.get_config_var("SOABI"), "machine": platform.machine(), "glibc": "2.36"}
LIMITS = {"size_max": 1 << 30, "unpacked_max": 1 << 30, "files_max": 100_000, "has_builder": True}
GREET = {"greet/__init__.py": "def main():\n    print('hello', 'x' in {'x', 'y.z', '/'})\n", "greet/words.txt": "hello"}


def listed(name="python3", python=PYTHON + ".1", interpreter="/usr/bin/python3", allowed=True, **different):
    """An entry of GET /environments. python None: no worker has reported."""
    return {"name": name, "interpreter": interpreter, "allowed": allowed,
            "versions": {"python": python} if python else {}, "platform": {**PLATFORM, **different} if python else {}}


class Packer:
    def __init__(self, folder):
        self.zip, self.archive, self.cache = make_packer(folder), folder / "archive.tar.gz", folder / "cache"

    def run(self, *words, document=None, before=()):
        return subprocess.run([*before, sys.executable, "-I", "-S", self.zip, *words], capture_output=True,
                              input=json.dumps(document).encode(), env={"XDG_CACHE_HOME": str(self.cache)})

    def lines(self, *words, **options):
        done = self.run(*words, **options)
        assert (done.returncode, done.stderr) == (0, b"")
        return [json.loads(os.fsdecode(line)) for line in done.stdout.splitlines()]

    def inspect(self, prefix, *env, environments=None):
        (line,) = self.lines("inspect", prefix, *env,
                             document={"environments": environments or [listed()], "packages": LIMITS})
        return line

    def refusal(self, prefix, *env, environments=None, **limits):
        done = self.run("inspect", prefix, *env,
                        document={"environments": environments or [listed()], "packages": {**LIMITS, **limits}})
        assert (done.returncode, done.stdout, done.stderr.count(b"\n")) == (1, b"", 1), done.stderr
        return done.stderr.decode()

    def pack(self, prefix, **options):
        """Returns the id."""
        return self.lines("pack", prefix, self.archive, **options)[-1]["id"]

    def files(self, prefix):
        """Returns the contents of the archive by name."""
        self.pack(prefix)
        with tarfile.open(self.archive) as tar:
            return {member.name: tar.extractfile(member).read() for member in tar}

    def unpacked(self, prefix):
        """Returns a new virtual environment with the archive's files, as a host makes it."""
        self.pack(prefix)
        host = make_venv(self.archive.with_name("host"))
        subprocess.run(["tar", "-xzmf", self.archive, "-C", host], check=True)
        return host


@pytest.fixture
def packer(tmp_path):
    return Packer(tmp_path)


@pytest.fixture
def greet(tmp_path):
    files = {**GREET, "greet-1.0.data/data/share/greet/a.txt": "a", "greet-1.0.data/scripts/raw": "#!python\npass\n"}
    return make_wheel(tmp_path, "greet", "1.0", files, scripts={"greet": "greet:main"})


@pytest.fixture
def venv(tmp_path, greet):
    return make_venv(tmp_path / "venv", [greet])


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


def output(host, *words, **options):
    return subprocess.run([host / "bin" / "python3", *words], capture_output=True, text=True, check=True,
                          **options).stdout


# ---- the archive ------------------------------------------------------------------------------

def test_the_archive_has_a_manifest_and_the_layout_of_a_virtual_environment(packer, venv):
    *progress, last = packer.lines("pack", venv, packer.archive)
    data = packer.archive.read_bytes()
    assert last == {"id": hashlib.sha256(data).hexdigest(), "size": len(data)}
    assert progress[0]["done"] == 0 < progress[-1]["done"] == progress[-1]["total"]
    with tarfile.open(packer.archive) as tar:
        first, *members = tar.getmembers()
        manifest = json.load(tar.extractfile(first))
    assert first.name == "manifest.json"
    assert manifest == {"format": 1, "python": PYTHON, "machine": PLATFORM["machine"], "abi": PLATFORM["abi"],
                        "files": len(members), "bytes": sum(one.size for one in members),
                        "distributions": {"greet": "1.0"}}
    assert {one.name: one.mode for one in members if ".dist-info/" not in one.name} == {
        "bin/greet": 0o755, "bin/raw": 0o755, "share/greet/a.txt": 0o644, f"{SITE}/greet/__init__.py": 0o644,
        f"{SITE}/greet/words.txt": 0o644,
        f"{SITE}/greet/__pycache__/__init__.{sys.implementation.cache_tag}.pyc": 0o644}


def test_the_data_of_a_wheel_does_not_replace_the_manifest(packer, venv, tmp_path):
    install(venv, make_wheel(tmp_path, "app", "1", {"app-1.data/data/manifest.json": "{}"}))
    assert json.loads(packer.files(venv)["manifest.json"])["distributions"] == {"app": "1", "greet": "1.0"}


def test_the_bytecode_is_used_although_the_times_have_changed(packer, venv):
    host = packer.unpacked(venv)
    (host / SITE / "greet" / "__init__.py").write_text("raise SystemExit('compiled again')")
    assert output(host, "-c", "import greet; greet.main(); print(greet.main.__code__.co_filename)") == (
        f"hello True\n{host / SITE}/greet/__init__.py\n")


@pytest.mark.long_form
def test_what_pip_installs_gives_the_same_bytes_at_any_path_time_and_umask(packer, tmp_path, greet):
    """pip compiles, records the wheel's URL, and starts a script through /bin/sh if the path has a space."""
    with zipfile.ZipFile(pip_wheels()["pip"]) as pip:
        pip.extractall(tmp_path / "tools")
    filler = make_wheel(tmp_path, "filler", "1", {"filler.bin": bytes(5 << 20)})  # the others are in different batches
    wheels = [make_wheel_of(tmp_path, "cloudpickle"), filler, greet, *(pip_wheels().values() if LONG else ())]
    ids = []
    cpus = [str(cpu) for cpu in os.sched_getaffinity(0)]
    for name, umask, option in ("a", 0o022, "--compile"), ("b c/" + "d" * 130, 0o077, "--no-compile"):
        prefix = tmp_path / name
        subprocess.run([sys.executable, "-m", "venv", "--without-pip", prefix], check=True, umask=umask)
        subprocess.run([prefix / "bin" / "python", "-I", tmp_path / "tools" / "pip", "-q", "--isolated",
                        "--disable-pip-version-check", "install", "--no-index", "--no-cache-dir", "--ignore-installed",
                        option, *(shutil.copy(wheel, prefix) for wheel in wheels)], check=True, umask=umask)
        assert (prefix / "bin" / "greet").read_text().startswith("#!/bin/sh") == (" " in name)
        ids.append(packer.pack(prefix, before=["taskset", "-c", cpus[0] if ids else ",".join(cpus)]))
    assert ids[0] == ids[1]
    assert bytes(tmp_path) not in gzip.decompress(packer.archive.read_bytes())


@pytest.mark.parametrize("start", [
    "#!/home/ann/venv/bin/python\n", "#!/home/ann/venv/bin/python3.11 -I\n", '#!"/home/a b/bin/python"\n',
    "#!/bin/sh\n'''exec' \"/home/a b/bin/python\" \"$0\" \"$@\"\n' '''\n",
    "#!/bin/sh\n'''exec' \"$(dirname -- \"$(realpath -- \"$0\")\")\"/'python' \"$0\" \"$@\"\n' '''\n"])
def test_a_script_starts_the_python_of_the_job(packer, venv, start):
    write(venv, {"bin/tool": start + "print(1)\n", "bin/python-tool": "#!/bin/sh\necho python\n"})
    files = packer.files(venv)
    first, rest = files["bin/tool"].split(b"\n", 1)
    assert rest == b"print(1)\n" and b"/home" not in first and len(first) <= 127
    assert files["bin/python-tool"] == b"#!/bin/sh\necho python\n"


def test_a_script_runs_in_its_virtual_environment_with_its_option_whatever_the_path_is(packer, venv, tmp_path):
    write(venv, {"bin/tool": f"#!{venv}/bin/python -O\n'doc'\nfrom __future__ import annotations\nimport sys\n"
                             "print(sys.prefix, __doc__, __debug__, sys.argv[1:])"})
    host = packer.unpacked(venv).rename(tmp_path / "a b")
    (tmp_path / "link").symlink_to(host / "bin/tool")
    copy = shutil.copy(host / "bin/tool", tmp_path)
    for path, env in (host / "bin/tool", {}), (tmp_path / "link", {"PATH": "/none"}), (copy, {"PATH": host / "bin"}):
        assert subprocess.check_output([path, "c d", ""], env=env, text=True) == f"{host} doc False ['c d', '']\n"


def test_programs_are_executable_although_the_installer_could_not_set_their_mode(packer, venv):
    shutil.copy("/bin/true", site_packages(venv) / "greet" / "helper")
    for path in venv / "bin" / "greet", site_packages(venv) / "greet" / "helper":
        path.chmod(0o600)
    host = packer.unpacked(venv)
    assert subprocess.check_output([host / "bin" / "greet"], env={"PATH": str(host / "bin")}) == b"hello True\n"
    subprocess.run([host / SITE / "greet" / "helper"], check=True)


def test_the_url_of_an_installation_is_not_sent_and_the_record_matches(packer, tmp_path):
    secret = {"private-1.dist-info/direct_url.json": '{"url": "https://ann:secret@example.org/private.whl"}'}
    wheel = make_wheel(tmp_path, "private", "1", {"private.py": "", **secret}, scripts={"private": "private:main"})
    host = packer.unpacked(make_venv(tmp_path / "venv", [wheel]))
    assert b"secret" not in gzip.decompress(packer.archive.read_bytes())
    text = "from importlib.metadata import files\nfor f in files('private'): f.read_text(); print(f.name, bool(f.hash))"
    assert output(host, "-c", text).splitlines() == [
        "private False", "METADATA True", "RECORD False", "WHEEL True", "entry_points.txt True", "private.py True"]


def test_unusual_modules_and_names_arrive(packer, venv, tmp_path):
    site = write(site_packages(venv), {
        "corp/one.py": "", "extra/corp/two.py": "", "broken.py": "print 'Python 2'", "empty.py": "", "hook.py": "",
        "inside.pth": f"# a comment\n{site_packages(venv)}/extra\nimport hook\n", "deep/" * 60 + "leaf.txt": "leaf",
        os.fsdecode(b"greet/caf\xe9.py"): "", "greet/__pycache__/stale.cpython-311.pyc": "stale"})
    output(venv, "-c", f"import py_compile; py_compile.compile('{site}/greet/__init__.py', '{site}/sourceless.pyc')")
    host = packer.unpacked(venv)
    shutil.rmtree(venv)
    output(host, "-c", "import sys, corp.one, corp.two, empty, sourceless; assert 'hook' in sys.modules")
    assert {"broken.py", "leaf.txt", os.fsdecode(b"caf\xe9.py")} <= {path.name for path in host.rglob("*")}
    assert not list(host.rglob("stale*"))


def test_links_are_followed_unless_they_loop(packer, venv, tmp_path):
    copied, site = packer.pack(venv), site_packages(venv)
    shutil.move(site / "greet", tmp_path / "elsewhere")
    (site / "greet").symlink_to(tmp_path / "elsewhere")
    shutil.move(site / "greet" / "words.txt", tmp_path / "cached")
    for name, target in {"words.txt": tmp_path / "cached", "broken": "nothing", "self": "self", "here": ".",
                         "site": site, "root": "/"}.items():
        (site / "greet" / name).symlink_to(target)
    os.mkfifo(site / "greet" / "pipe")
    assert packer.pack(venv) == copied


def test_two_names_of_a_file_or_folder_stay_one(packer, venv, tmp_path):
    folder = write(site_packages(venv) / "greet", {"z.so.1": "z", "v2/deep/a.py": "", "hard.so": "h"})
    write(tmp_path, {"cached": "c"})
    links = {"z.so": "z.so.1", "absolute": folder / "z.so.1", "chain": "z.so", "current": "v2", "v2/b.py": "deep/a.py",
             "far.so": "far.so.1", "../../../../bin/z": folder / "z.so.1", "shared": venv / "share/greet"}
    for name, target in {**links, "far.so.1": tmp_path / "cached"}.items():
        (folder / name).symlink_to(target)
    os.link(folder / "hard.so", folder / "hard.so.1")
    os.link(folder / "words.txt", folder / "equal.txt")
    host = packer.unpacked(venv)
    shutil.rmtree(venv)
    for name, target in {**links, "hard.so.1": "hard.so"}.items():
        path = host / SITE / "greet" / name
        assert path.samefile(path.parent / str(target).replace(str(venv), str(host))), name
    assert not any((host / SITE / "greet" / name).is_symlink() for name in ("z.so.1", "words.txt", "equal.txt"))


def test_a_separate_lib64_is_merged(packer, venv):
    (venv / "lib64").unlink(missing_ok=True)
    write(venv, {f"lib64/python{PYTHON}/site-packages/native.py": "pass"})
    assert packer.files(venv)[f"{SITE}/native.py"] == b"pass"


@pytest.mark.long_form
def test_a_large_file_is_packed_in_little_memory(packer, venv):
    large = site_packages(venv) / "greet" / "large.so"
    with open(large, "wb") as file:
        for place in 0, (4 << 20) - 100, (400 if LONG else 151) << 20:
            file.seek(place)
            file.write(random.Random(place).randbytes(1001))
    cpu = str(min(os.sched_getaffinity(0)))
    packer.pack(venv, before=["taskset", "-c", cpu, "prlimit", f"--data={150 << 20}"])
    with tarfile.open(packer.archive) as tar, open(large, "rb") as original:
        digests = {one.name: hashlib.file_digest(tar.extractfile(one), "sha256").digest() for one in tar}
        assert digests[f"{SITE}/greet/large.so"] == hashlib.file_digest(original, "sha256").digest()
    assert digests[f"{SITE}/greet/words.txt"] == hashlib.sha256(b"hello").digest()


def test_a_file_that_changes_meanwhile_is_reported(venv):
    done = subprocess.run([sys.executable, "-B", "-c", f"""
import io, pathlib
from packer import archive, contents
archive.write_contents(contents.Contents({str(venv)!r}), io.BytesIO(),
                       lambda *_: pathlib.Path({str(venv / SITE)!r}, "greet/words.txt").write_text("longer now"))
"""], env={"PYTHONPATH": make_packer(venv)}, capture_output=True, text=True)
    assert "words.txt changed while it was packed" in done.stderr


def test_a_full_disk_is_one_line(packer, venv):
    done = packer.run("pack", venv, "/dev/full")
    assert (done.returncode, done.stderr.decode()) == (1, f"cannot pack {venv}: No space left on device\n")
    assert packer.inspect(venv)["id"] is None


def test_the_builder_gets_the_same_archive_and_nothing_is_remembered(packer, venv):
    text = ("import pathlib, sys; from packer.archive import write_archive\n"
            "write_archive(pathlib.Path(sys.argv[1]), sys.stdout.buffer)")
    data = subprocess.check_output([sys.executable, "-c", text, venv],
                                   env={"PYTHONPATH": packer.zip, "XDG_CACHE_HOME": packer.cache})
    assert not packer.cache.exists()
    assert hashlib.sha256(data).hexdigest() == packer.pack(venv)
    assert tarfile.open(fileobj=io.BytesIO(data)).getnames()[0] == "manifest.json"


def test_the_zip_file_does_not_depend_on_the_checkout(packer, tmp_path):
    shutil.copytree(PACKER, tmp_path / "copy", copy_function=shutil.copyfile)
    subprocess.run([sys.executable, tmp_path / "copy" / "bundle.py", tmp_path / "copy.zip"], check=True)
    assert (tmp_path / "copy.zip").read_bytes() == packer.zip.read_bytes()


# ---- what stays here --------------------------------------------------------------------------

def test_files_that_no_package_lists_are_named_and_not_sent(packer, venv):
    assert packer.inspect(venv)["notices"] == []
    write(venv, dict.fromkeys(["nltk_data/a/b", ".env", "share/greet/model", "lib/libx.so", "bin/deep/x"], "s3cret"))
    (venv / "etc" / "empty").mkdir(parents=True)
    (notice,) = packer.inspect(venv)["notices"]
    assert ": .env, bin/deep, lib/libx.so, nltk_data, share/greet/model. " in notice.replace(f"{venv}/", "")
    assert b"s3cret" not in packer.files(venv).values()


def test_variables_beside_the_scripts_are_not_sent(packer, venv):
    write(venv / "bin", dict.fromkeys(["postactivate", ".env", "prod.env", "activate~"], "s3cret"))
    (notice,) = packer.inspect(venv)["notices"]
    assert ": .env, activate~, prod.env. " in notice.replace(f"{venv}/bin/", "")
    assert b"s3cret" not in packer.files(venv).values()


@pytest.mark.parametrize("name", ["sitecustomize.py", "sitecustomize/__init__.py"])
def test_a_sitecustomize_gets_a_warning(packer, venv, name):
    write(site_packages(venv), {name: "", "greet/sitecustomize.py": ""})
    (notice,) = packer.inspect(venv)["notices"]
    assert notice.startswith(f"{venv}/{SITE}/{name} does not run") and ".pth" in notice


def test_a_folder_that_the_code_of_a_pth_file_adds_gets_a_warning(packer, venv, tmp_path):
    write(tmp_path, {"far/a.py": "", "named/b.py": ""})
    write(site_packages(venv), {"a.pth": f"import sys; sys.path += [sys.prefix + '/../far', sys.prefix + '/share']\n"
                                         f"{tmp_path}/named"})
    (notice,) = packer.inspect(venv)["notices"]
    assert f"sys.path: {tmp_path}/far. " in notice


def test_a_namespace_package_of_a_hand_written_pth_file_is_sent_unless_it_may_be_data(packer, venv, tmp_path):
    names = "lab/tools/a.py", "lab/README.md", "lab/pk/__init__.py", "lab/pk/t/a.csv", "data/a.csv", "runs/a.csv"
    folder = write(tmp_path / "code", dict.fromkeys([*names, "runs/plot.py"], ""))
    write(site_packages(venv), {"mine.pth": str(folder)})
    found = packer.inspect(venv)
    assert found["editable"] == [f"{folder}/lab"]
    assert len(found["notices"]) == 1 and f"data: {folder}/runs. " in found["notices"][0]


@pytest.mark.parametrize("spelling", ['"{}"', '__import__("os").fsdecode(b"{}")'])
def test_the_layers_of_uv_are_merged_as_imports_see_them(packer, venv, tmp_path, spelling):
    write(site_packages(venv), {"corp/low.py": "", "single/__init__.py": "WHO = 'low'"})
    install_editable(venv, "mine", write(tmp_path / "project", {"mine.py": ""}))
    files = {"greet/__init__.py": "", "corp/high.py": "", "single.py": "WHO = 'high'"}
    added = make_venv(tmp_path / "added", [make_wheel(tmp_path, "greet", "2.0", files)])
    system = write(tmp_path / "system" / SITE, {"other-1.dist-info/METADATA": ""})
    line = "import site" + "".join(f"; site.addsitedir({spelling.format(site)})"
                                   for site in (added / SITE, venv / SITE, system))
    top, next_top = (write(make_venv(tmp_path / name), {f"{SITE}/_uv_ephemeral_overlay.pth": line}) for name in "ab")
    code = ("import corp.low, corp.high, greet, single, os, importlib.metadata as m\n"
            "print(single.WHO, m.version('greet'), 'words.txt' in os.listdir(greet.__path__[0]))")
    host = packer.unpacked(top)
    assert output(host, "-c", code) == output(top, "-c", code) == "high 2.0 False\n"
    assert bytes(tmp_path) not in gzip.decompress(packer.archive.read_bytes()) and not list(host.rglob("greet-1.0*"))
    found = packer.inspect(next_top)
    assert found["id"] and found["editable"] == [f"{tmp_path}/project/mine.py"]
    assert len(found["notices"]) == 1 and f": {system}. " in found["notices"][0]


# ---- the remembered id ------------------------------------------------------------------------

def test_the_id_is_remembered_until_a_file_changes(packer, venv):
    words = site_packages(venv) / "greet" / "words.txt"
    changes = [lambda: words.write_text("HELLO"), lambda: words.chmod(0o755), lambda: words.with_name("new").touch(),
               words.unlink, (venv / "share" / "greet" / "a.txt").unlink]
    ids = set()
    for change in changes:
        assert packer.inspect(venv)["id"] is None
        ids.add(packed := packer.pack(venv))
        output(venv, "-c", "import greet", env={})  # writes __pycache__
        assert packer.inspect(venv)["id"] == packed
        change()
    assert packer.inspect(venv)["id"] is None
    assert len(ids) == len(changes)


def test_a_file_that_changes_and_keeps_its_size_and_time_is_packed_again(packer, venv):
    words = site_packages(venv) / "greet" / "words.txt"
    before = words.stat()
    packer.pack(venv)
    words.write_text(words.read_text().swapcase())
    os.utime(words, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert packer.inspect(venv)["id"] is None


def test_a_token_among_the_packages_is_refused(packer, venv):
    (site_packages(venv) / "greet" / "words.txt").write_text("millrace-token-" + "eJ" * 400)
    done = packer.run("pack", venv, packer.archive)
    assert done.returncode
    assert b"words.txt has a secret of a fleet" in done.stderr + done.stdout


def test_a_damaged_or_unwritable_cache_is_no_error(packer, venv):
    packed = packer.pack(venv)
    (stored,) = (packer.cache / "millrace" / "packages").iterdir()
    for text in "", "[]", '{"fingerprint": 1}':
        stored.write_text(text)
        assert packer.inspect(venv)["id"] is None
    shutil.rmtree(packer.cache)
    packer.cache.touch()
    assert packer.pack(venv) == packed
    assert packer.inspect(venv)["id"] is None


# ---- glibc ------------------------------------------------------------------------------------

@pytest.mark.parametrize("tags, glibc", [
    (["manylinux2014_x86_64", "manylinux_2_9_x86_64"], "2.17"),
    (["manylinux_2_27_x86_64.manylinux_2_28_x86_64", "manylinux1_x86_64"], "2.27")])
def test_the_least_glibc_follows_from_the_tags(packer, venv, tmp_path, tags, glibc):
    with open("/bin/ls", "rb") as file:
        binary = file.read()  # needs a later glibc than the tags say, and is not read
    for number, tag in enumerate(tags):
        install(venv, make_wheel(tmp_path, f"lib{number}", "1", {f"lib{number}.so": binary}, tag=f"py3-none-{tag}"))
    assert json.loads(packer.files(venv)["manifest.json"])["glibc"] == glibc


def test_the_least_glibc_of_a_local_wheel_is_that_of_its_symbols(packer, venv, tmp_path):
    with open("/bin/ls", "rb") as file:
        binary = file.read()
    files = {"native.so": binary, "cut.so": binary[:100], "text.so": "GLIBC_9.99", "odd.so": binary[:40] + b"\xff" * 99}
    install(venv, make_wheel(tmp_path, "native", "1", files, tag="py3-none-linux_x86_64"))
    symbols = subprocess.check_output(["readelf", "--version-info", "/bin/ls"], text=True).split()
    minor = max(int(word.split(".")[1]) for word in symbols if word.startswith("GLIBC_2."))
    old = [listed(glibc=f"2.{minor - 1}")]
    assert f"'python3' has glibc 2.{minor - 1}, and they need 2.{minor}" in packer.refusal(venv, environments=old)
    assert json.loads(packer.files(venv)["manifest.json"])["glibc"] == f"2.{minor}"
    assert f"need 2.{minor}" in packer.refusal(venv, environments=old)  # now from the cache
    assert packer.inspect(venv, environments=[listed(glibc=f"2.{minor}")])["env"] == "python3"


# ---- the fleet --------------------------------------------------------------------------------

def test_the_first_environment_that_fits_is_chosen(packer, venv):
    unfit = [listed("sh", None, "/bin/sh"), listed("closed", allowed=False), listed("old", "3.1.4"),
             listed("arm", machine="other"), listed("unreported", None)]
    assert packer.inspect(venv, environments=[*unfit, listed("first"), listed("second")])["env"] == "first"
    assert packer.inspect(venv, "second", environments=[listed("first"), listed("second")])["env"] == "second"
    assert packer.inspect(venv, environments=unfit)["env"] == "unreported"


@pytest.mark.parametrize("environment, words", [
    (listed(python="3.1.4"), f"'python3' has Python 3.1, not {PYTHON}"),
    (listed(machine="riscv64"), f"runs on riscv64, not {platform.machine()}"),
    (listed(abi="cpython-311-x86_64-linux-musl"), "has the ABI cpython-311-x86_64-linux-musl")])
def test_a_fleet_that_cannot_run_the_packages_is_refused(packer, venv, environment, words):
    refusal = packer.refusal(venv, environments=[environment])
    assert words in refusal and "requirements.txt" in refusal


def test_a_wrong_environment_or_gateway_is_refused(packer, venv):
    shell = [listed("sh", None, "/bin/sh")]
    assert "no environment 'other', only python3" in packer.refusal(venv, "other")
    assert "'sh' has /bin/sh" in packer.refusal(venv, "sh", environments=shell)
    assert "no environment with Python" in packer.refusal(venv, environments=shell)
    assert b"check the URL" in packer.run("inspect", venv, document="<html>").stderr


def test_another_system_is_refused(packer, venv):
    text = "import sys; from packer.command import main; sys.platform = 'darwin'; sys.exit(main(sys.argv[1:]))"
    done = subprocess.run([sys.executable, "-c", text, "inspect", venv], env={"PYTHONPATH": packer.zip}, text=True,
                          input=json.dumps({"environments": [listed()], "packages": LIMITS}), capture_output=True)
    assert done.returncode == 1 and "installed for darwin" in done.stderr and "requirements.txt" in done.stderr


@pytest.mark.parametrize("files, words", [
    ({"pyvenv.cfg": ""}, "is not a virtual environment"),
    ({"pyvenv.cfg": "", "conda-meta/history": ""}, "is a conda environment"),
    ({"pyvenv.cfg": "home = /usr/bin\ninclude-system-site-packages = true\n"}, "without --system-site-packages"),
    ({f"{SITE}/debian.pth": "/usr/lib/python3/dist-packages"}, "adds the packages of /usr/lib/python3/dist-packages"),
    ({f"{SITE}/overlay.pth": 'import site; site.addsitedir("/other")'}, "adds the packages of /other")])
def test_packages_that_need_their_system_are_refused(packer, venv, files, words):
    refusal = packer.refusal(write(venv, files))
    assert words in refusal and "requirements.txt" in refusal


def test_each_limit_is_refused_with_its_setting(packer, venv):
    manifest = json.loads(packer.files(venv)["manifest.json"])
    exact = {"files_max": manifest["files"], "unpacked_max": manifest["bytes"],
             "size_max": packer.archive.stat().st_size}
    assert packer.lines("inspect", venv, document={"environments": [listed()], "packages": exact})
    for field, setting in ("files_max", "FILES_MAX"), ("unpacked_max", "UNPACKED_MAX"), ("size_max", "MAX"):
        assert f"raise MILLRACE_PACKAGES_{setting}\n" in packer.refusal(venv, **{field: exact[field] - 1})
    shutil.rmtree(packer.cache)  # two of them are also known before the first packing
    assert "FILES_MAX" in packer.refusal(venv, files_max=exact["files_max"] - 1)
    assert "UNPACKED_MAX" in packer.refusal(venv, unpacked_max=100)


# ---- editable installs ------------------------------------------------------------------------

FINDER = "__editable___mine_1_finder"
SETUPTOOLS = {"__editable__.mine-1.pth": f"import {FINDER}; {FINDER}.install()"}
PROJECT = {"pyproject.toml": "", "setup.py": "", "tests/__init__.py": "", "data/large.csv": "", "mine/__init__.py": "",
           "src/inner/__init__.py": "", "src/corp/part/__init__.py": "", "src/single.py": "",
           "src/mine.egg-info/PKG-INFO": "Name: mine\nVersion: 1\n"}


def editable(venv, project, hooks):
    """Installs the distribution `mine` with these files, in which @ stands for the project's folder."""
    files = {"mine-1.dist-info/direct_url.json": '{"url": "file://@", "dir_info": {"editable": true}}', **hooks}
    files = {name: text.replace("@", str(project)) for name, text in files.items()}
    install(venv, make_wheel(venv, "mine", "1", files))


@pytest.mark.parametrize("hooks, sent", [
    ({"_mine.pth": "@"}, ["mine"]),
    ({"mine.pth": "@/src\n"}, ["src/corp", "src/inner", "src/single.py"]),
    ({"__editable__.mine-1.pth": "@/src\n", "mine-1.dist-info/top_level.txt": "inner\n"}, ["src/inner"]),
    ({**SETUPTOOLS, f"{FINDER}.py": "MAPPING: dict[str, str] = {'mine': '@/mine', 'single': '@/src/single'}\n"},
     ["mine", "src/single.py"]),
    ({**SETUPTOOLS, f"{FINDER}.py": "MAPPING = {'corp.part': '@/src/corp/part'}\n", "mine-nspkg.pth": "import os; '@'"},
     ["src/corp"]),
    ({"_mine.pth": "import _mine", "_mine.py": "F.install()\nF.map_module('mine', '@/mine/__init__.py')"}, ["mine"]),
], ids=["flat", "src", "top_level", "finder", "namespace", "editables"])
def test_an_editable_install_leaves_its_metadata_and_names_its_modules(packer, venv, tmp_path, hooks, sent):
    project = write(tmp_path / "project", PROJECT)
    editable(venv, project, hooks)
    files = packer.files(venv)
    assert f"{SITE}/mine-1.dist-info/METADATA" in files
    assert not [name for name, data in files.items() if bytes(tmp_path) in data or FINDER in name]
    (project / "mine" / "__init__.py").write_text("changed = True")
    found = packer.inspect(venv)
    assert found["editable"] == [str(project / name) for name in sent]
    assert found["id"] is not None


def test_setup_py_develop_is_an_editable_install(packer, venv, tmp_path):
    source = write(tmp_path / "project", PROJECT) / "src"
    write(site_packages(venv), {"mine.egg-link": f"{source}\n../", "easy-install.pth": f"{source}\n"})
    assert packer.inspect(venv)["editable"] == [str(source / name) for name in ("corp", "inner", "single.py")]
    assert output(packer.unpacked(venv), "-c", "import importlib.metadata as m; print(m.version('mine'))") == "1\n"
    assert bytes(tmp_path) not in gzip.decompress(packer.archive.read_bytes())


def test_the_modules_of_the_program_are_importable_only_with_an_editable_install(packer, venv, tmp_path):
    job = write(tmp_path / "job", {"work/mine.py": "", "work/scripts/fit.py": "import mine"})
    with pytest.raises(subprocess.CalledProcessError):
        output(packer.unpacked(venv), job / "work/scripts/fit.py", env={"HOME": str(job)})
    install_editable(venv, "mine", write(tmp_path / "project", {"mine.py": ""}))
    output(packer.unpacked(venv), job / "work/scripts/fit.py", env={"HOME": str(job)})


def test_a_package_that_a_finder_renames_is_in_the_archive(packer, tmp_path):
    project = write(tmp_path / "project", {"__init__.py": "pass", ".env": "secret"})
    venv = make_venv(project / "venv")
    editable(venv, project, {**SETUPTOOLS, f"{FINDER}.py": "MAPPING = {'mine': '@'}\n"})
    assert packer.inspect(venv)["editable"] == []
    sent = [name for name in packer.files(venv) if "/mine/" in name and ".pyc" not in name]
    assert sent == [f"{SITE}/mine/__init__.py"]


@pytest.mark.parametrize("rules", ["*b\n![[:digit:]]b", "/lib/a\nsub/", "lib/"])
def test_a_renamed_package_lacks_what_git_ignores(packer, venv, tmp_path, rules):
    names = [folder + file for folder in ("", "sub/", "sub/deep/") for file in ("a", "ab", "b", "#c", "d", "*")]
    project = write(tmp_path / "project", {".gitignore": rules, "lib/sub/.gitignore": "/d",
                                           **{f"lib/{name}": "" for name in names}})
    write(tmp_path, {".gitignore": "b"})  # is outside the repository
    subprocess.run(["git", "init", "-q", project], check=True)
    kept = subprocess.check_output(["git", "ls-files", "-o", "--exclude-per-directory=.gitignore"], cwd=project / "lib",
                                   text=True).split()
    editable(venv, project, {**SETUPTOOLS, f"{FINDER}.py": "MAPPING = {'mine': '@/lib'}\n"})
    sent = {name.partition("/mine/")[2] for name in packer.files(venv) if "/mine/" in name}
    assert sent == set(kept) - {"sub/.gitignore"}
    assert packer.inspect(venv)["notices"][0].startswith("left out of the packages: ")


def test_a_pth_file_may_name_the_data_of_a_wheel(packer, venv):
    (site_packages(venv) / "data.pth").write_text(f"{venv}/share/greet\n")
    host = packer.unpacked(venv)
    assert output(host, "-c", "import sys; print(sys.path[-1])").strip() == f"{host}/share/greet"


def test_an_editable_install_that_builds_on_import_is_refused(packer, venv, tmp_path):
    editable(venv, tmp_path, {"mine-editable.pth": "import _mine_loader", "_mine_loader.py": "install('@/build')"})
    assert "mine is an editable install that works only on this machine" in packer.refusal(venv)

# SPDX-License-Identifier: Apache-2.0
"""`millrace run --packages` with NumPy, SciPy, pandas and scikit-learn: the first use beside tar, and later ones beside
a job without packages."""

import shutil
import subprocess
import tempfile
import time
from pathlib import Path

from bench import Options
from report import Report
from rig import PROGRAM_KEY, QUEUE_TYPES, Failed, Rig, built, clean_environment
from suite import conda
from suite.download import Unavailable

PACKAGES = "scikit-learn", "python=3.12", "numpy", "scipy", "pandas"
MODULES = "numpy", "scipy", "pandas", "sklearn.svm"
FORMS = {"compiled": (), "sources": ("__pycache__",)}  # as pip and as uv leave a folder: name, and what it lacks


def run(report: Report, options: Options) -> None:
    prefix, modules = _install(), options.size(MODULES, tiny=("dateutil",))
    for form, omitted in FORMS.items():
        with tempfile.TemporaryDirectory(prefix="millrace-bench-") as folder:
            venv = _make_venv(prefix, Path(folder) / "venv", omitted, options.size(".", tiny="dateutil"))
            for number in range(options.rounds):
                scratch = Path(folder) / str(number)
                scratch.mkdir()
                _time_tar(report, form, venv, scratch)
                _time_fleet(report, form, venv, scratch, modules, options.repeats)
        report.paired_ratio(f"first_use_{form}", f"first_{form}", f"tar_{form}", "seconds", at_most=1.5)
    plain = report.median("plain", "seconds")
    report.bounded("later_use_extra_seconds", report.median("later", "seconds") - plain, at_most=0.5)


def _install() -> Path:
    if not conda.is_available():
        raise Failed("the packages come from conda-forge: install micromamba")
    try:
        return conda.install(*PACKAGES)
    except Unavailable as reason:
        raise Failed(str(reason)) from None


def _make_venv(prefix: Path, venv: Path, omitted: tuple[str, ...], part: str) -> Path:
    """The packages find their BLAS through the interpreter of the prefix, which the worker uses too.
    part: the folder of site-packages that is copied."""
    subprocess.run([prefix / "bin" / "python3", "-m", "venv", "--without-pip", venv], check=True)
    site, = venv.glob("lib/*/site-packages")
    shutil.copytree(prefix / site.relative_to(venv) / part, site / part, ignore=shutil.ignore_patterns(*omitted),
                    dirs_exist_ok=True)
    return venv


def _time_tar(report: Report, form: str, venv: Path, scratch: Path) -> None:
    archive = scratch / "venv.tar.gz"
    start = time.monotonic()
    subprocess.run(["tar", "czf", archive, "-C", venv, "lib"], check=True)
    subprocess.run(["tar", "xzf", archive, "-C", scratch], check=True)
    seconds = time.monotonic() - start
    sizes = [path.stat().st_size for path in (venv / "lib").rglob("*") if path.is_file()]
    report.measured(f"tar_{form}", seconds=seconds, files=len(sizes), mb=sum(sizes) / 1e6)


def _time_fleet(report: Report, form: str, venv: Path, scratch: Path, modules: tuple[str, ...], repeats: int) -> None:
    """Fleet, host and client have never seen the packages."""
    with Rig(QUEUE_TYPES[0]) as rig:
        rig.start_for_programs(str((venv / "bin" / "python3").resolve()), slots=2)
        packages = "--packages", str(venv)
        _run(rig, scratch, "pass")  # starts the executor
        report.measured(f"first_{form}", seconds=_run(rig, scratch, "pass", *packages))
        _run(rig, scratch, f"import sys, {', '.join(modules)}; assert {modules[-1]}.__file__.startswith(sys.prefix)",
             *packages)
        for number in range(repeats):
            report.measured("later", seconds=_run(rig, scratch, f"with_packages = {number}", *packages))
            report.measured("plain", seconds=_run(rig, scratch, f"without = {number}"))


def _run(rig: Rig, scratch: Path, script: str, *options: str) -> float:
    (scratch / "fit.py").write_text(script)
    env = clean_environment() | {"MILLRACE_URL": f"http://127.0.0.1:{rig.port}", "MILLRACE_API_KEY": PROGRAM_KEY,
                                 "XDG_CACHE_HOME": str(scratch)}
    start = time.monotonic()
    client = subprocess.run([built("millrace"), "run", *(options or ("--env", "python3")), "--with", "fit.py", "--",
                             "python3", "fit.py"],
                            cwd=scratch, env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if client.returncode:
        raise Failed(f"millrace run ended with {client.returncode}: {client.stderr[-300:]}")
    return time.monotonic() - start

# SPDX-License-Identifier: Apache-2.0
"""Chooses the fleet's environment (docs/guide/programs.md) for this program's functions, and sends the program and
its packages."""
from __future__ import annotations

import copy
import os
import re
import sys
import threading
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from .. import rebuild
from .._pickles import hazards
from .._pickles.records import Outcome, Report, Setup, State
from .._worker.raised import is_lack_of_memory
from ..errors import DiffersFromLocal, MillraceError, Refused, WrongPython, add_note
from ..unpacking import RemoteTraceback
from . import lookups, patch, program
from .data import DataSender
from .requirements import Requirements, check_pin
from .sources import Archive, Sent, Version
from .variables import Variables

if TYPE_CHECKING:
    from ..client import Client
    from .packages import Packages

HERE = "{}.{}".format(*sys.version_info[:2])
ARGUMENTS = ["python3", program.RUNNER, "{in}", "{out}"]
REPORT_SECONDS = 10  # time that new workers may need to report an interpreter's versions
RESTART_SECONDS = 30  # the same for a worker that restarts
TRIAL_VARIABLE = "MILLRACE="
NO_JOB = "00000000-0000-7000-8000-000000000000"
MISSING_NAME = re.compile(r"(?:name|local variable) '(\w+)' is not defined")
DJANGO_NOT_READY = re.compile(r"AppRegistryNotReady: |ImproperlyConfigured: .* settings are not configured")
NO_NETWORK = re.compile(r"socket\.py.*, in __init__\n(  .*\n)*PermissionError")
VERSION_ERRORS = ImportError, AttributeError, TypeError  # what another version of a package typically causes

Listed = dict[str, Any]  # an entry of GET /environments


class Environment:
    def __init__(self, client: Client, name: str | None, packages: Path | Requirements | None = None,
                 variables: Variables | None = None, has_progress: bool = False,
                 needs: Mapping[str, Any] | None = None) -> None:
        """name None chooses the best match for this process. Raises WrongPython if none has this Python version, and
        MillraceError if the fleet cannot take the packages. Sends nothing.

        needs: the parameters that decide the pool of the jobs. Only its workers count.
        """
        self._client = client
        self._variables = variables or Variables({})
        document = _await_reports(client, name, needs or {})
        self.pool: str | None = document.get("pool")  # None: the fleet has no pools
        listed = document["environments"]
        self._packages = _packages_for(client, packages, document, name, has_progress) if packages else None
        self.name = self._packages.env if self._packages else ranked(listed, name, pool=self.pool)[0]
        self.editable = self._packages.editable if self._packages else set()
        self._others = [one["name"] for one in _usable(listed) if _python(one) == HERE and one["name"] != self.name]
        self._is_named = name is not None
        self._possible = {one["name"] for one in _usable(listed) if _python(one) in (HERE, "")}
        self.data = DataSender(client, document, has_progress)
        self._sent: set[str] = set()  # ids of programs
        self._lock = threading.Lock()

    def for_rerun(self, earlier: Setup, is_strict: bool) -> Environment:
        """Returns this environment, with the earlier job's packages and name unless the user has chosen others. Raises
        MillraceError if it lacks variables of that job."""
        if missing := [name for name in earlier.variables if name not in self._variables.names()]:
            raise MillraceError(f"these calls ran with variables that this executor lacks: {', '.join(missing)}. Their "
                                "values cannot be read back, so nothing was run again. Attach the map with "
                                f"Executor(variables={{{', '.join(f'{name!r}: ...' for name in earlier.variables)}}})")
        if self._packages:
            return self
        is_kept = not self._is_named and earlier.env in self._possible
        if not is_kept and not self._is_named and is_strict:
            raise hazards.difference(f"these calls ran in the environment {earlier.env!r}, which the fleet no longer "
                                     f"offers to this program. Choose another, as with Executor(env={self.name!r}).")
        return self.variant(earlier.env if is_kept else self.name, earlier.packages)

    def variant(self, name: str, packages: str | None) -> Environment:
        """Returns a copy with this name, and with the packages of this id."""
        same = copy.copy(self)
        same.name, same._others = name, [one for one in (self.name, *self._others) if one != name]
        if packages != self.send_packages():
            from .packages import Inherited
            same._packages = Inherited(self._client, packages, name) if packages else None
        return same

    def parameters(self, version: Version) -> dict[str, Any]:
        """Sends the program, data and packages if necessary, and returns the parameters of a job that runs calls with
        them. They are for a batch line: a URL must not have the variables."""
        archive = version.archive()
        data = self.data.send(archive.large) or None
        return {"program": self._send_program(archive, version), "data": data, "env": self.name, "arg": ARGUMENTS,
                "packages": self.send_packages(), "set": self._variables.parameter()}

    def send_packages(self) -> str | None:
        """Returns the id of the packages, when the fleet has them."""
        return self._packages.id() if self._packages else None

    def check_variables(self) -> None:
        """Raises ValueError if the gateway would refuse them. It checks them in order, and the trial job cannot be
        accepted: it sets its last variable twice."""
        if variables := self._variables.parameter():
            trial = {"env": self.name, "arg": ARGUMENTS, "set": [*variables, TRIAL_VARIABLE, TRIAL_VARIABLE]}
            for reply in self._client.submit_lines([{"kind": "run", "params": trial, "input": "-"}], None):
                if not isinstance(reply, Refused) or reply.subject == "twice":
                    continue
                if reply.status == 413 or reply.subject == "length":
                    raise ValueError(f"the variables are too long, and {self._variables.longest()} is the longest: "
                                     f"send large values with files=. The fleet answered: {reply.detail}")
                if reply.status == 400:
                    raise ValueError(f"the fleet refuses variables=: {reply.detail}")

    def check_parameters(self, parameters: dict[str, Any]) -> None:
        """Raises ValueError if the gateway would refuse jobs with these parameters. The trial job cannot be accepted:
        its program does not exist, or the job that it comes after."""
        if not parameters:
            return
        trial: dict[str, Any] = {"env": self.name, "arg": ARGUMENTS, **parameters, "program": "0" * 64}
        if any(name.removeprefix("job.") in ("pool", "memory_max") for name in parameters):
            trial |= {"program": None, "job.after": None, "after": NO_JOB}  # it looks for the program before the pool
        try:
            self._client.submit("run", b"-", **trial)
        except Refused as refused:
            if refused.code == "bad-parameter":
                raise ValueError(f"Executor() passes its other arguments to each job: {refused.detail}") from None

    def explain(self, report: Report, version: Sent, states: Sequence[State], *, is_strict: bool,
                discards_files: bool) -> bool:
        """Replaces with DiffersFromLocal the values of the calls that differ from local ones, and adds advice to the
        exceptions of others. states: one for each outcome. Returns whether it found a difference."""
        place = self._packages.origin if self._packages else f"the environment {self.name!r}"
        lost = [] if discards_files else list(lookups.lost_files(report, version))
        common, by_state = [], {}
        if is_strict:
            common = [*lookups.missed_files(report, version),
                      *hazards.other_versions(report.packages, place, only_major=True)]
            if report.variables or report.environment:
                by_state = {key: list(hazards.state_differences(report, state))
                            for key, state in {id(state): state for state in states}.items()}
        has_difference = bool(lost or common or any(by_state.values()))
        for number, (_, error, seconds, _) in enumerate(report.outcomes):
            if error is None and not has_difference:
                continue
            causes = [*common, *by_state.get(id(states[number]), ())]
            losses = lost if report.outside or report.writers is None or number in report.writers else []
            if error is not None:
                self._add_notes(error, report, version, place, causes + losses)
            elif causes or losses:
                error = hazards.difference(*losses, *causes) if causes else DiffersFromLocal("\n".join(losses))
                report.outcomes[number] = Outcome(None, error, seconds)
        return has_difference

    def _add_notes(self, error: BaseException, report: Report, version: Sent, place: str, causes: list[str]) -> None:
        advice = self._advice(error, report, version) if isinstance(error.__cause__, RemoteTraceback) else None
        loaded = report.packages | ({"numpy": report.numpy} if report.numpy else {})
        others = hazards.other_versions(loaded, place, only_major=False) if isinstance(error, VERSION_ERRORS) else ()
        for note in dict.fromkeys(filter(None, [advice, *causes, *others])):
            add_note(error, note)

    def _advice(self, error: BaseException, report: Report, version: Sent) -> str | None:
        if isinstance(error, ModuleNotFoundError):
            return self._module_advice()
        if DJANGO_NOT_READY.search(str(error.__cause__)):
            return ("Django is not set up on the worker. Use Executor(initializer=django.setup, "
                    'variables={"DJANGO_SETTINGS_MODULE": ...}), or the backend in docs/guide/django.md.')
        if NO_NETWORK.search(str(error.__cause__)):
            return 'Jobs have no network without `millrace up --network`, or "network": true in their environment.'
        if is_lack_of_memory(error):
            return ("The call ran out of memory on its worker. Set or raise Executor(memory_max=SIZE): such a call "
                    "then runs again with twice as much, up to SIZE.")
        if isinstance(error, OSError) and (text := lookups.advice_on_data(error, report.files, version)):
            return text
        if path := lookups.path_of(error):
            return lookups.advice_for_error(path, report.files, version)
        missing = MISSING_NAME.match(str(error)) if isinstance(error, NameError) else None
        if missing and missing[1] in vars(sys.modules["__main__"]):
            return (f"{missing[1]} was not sent, because the function names it only inside a string. Mention it in the "
                    "function's code, or pass it as an argument.")
        return None

    def _module_advice(self) -> str:
        own = "Send a module of your own with Executor(files=[PATH])."
        if self._packages:
            return (f"The call ran with the packages of {self._packages.origin}, which hide those of the workers, and "
                    f"the module was neither among them nor sent. {self._packages.remedy}. {own}")
        others = f" (the fleet also has {', '.join(self._others)})" if self._others else ""
        return (f"The call ran in the environment {self.name!r}, and the module was neither there nor sent. {own} "
                'Bring your packages with Executor(packages="local") from a virtual environment, or with '
                'Executor(packages=["NAME", ...]). Or have a package installed for that environment\'s interpreter on '
                f"the workers, or choose another environment with env={others}.")

    def _send_program(self, archive: Archive, version: Version) -> str:
        """Uploads the program unless the fleet has it, and returns its id."""
        with self._lock:
            if archive.digest not in self._sent and not self._client.has(f"/programs/{archive.digest}"):
                self._put(archive, version)
            self._sent.add(archive.digest)
        return archive.digest

    def forget(self) -> None:
        """Call when the fleet may have lost the program, its data or the packages: they will be sent again."""
        with self._lock:
            self._sent.clear()
        self.data.forget()
        if self._packages:
            self._packages.forget()

    def _put(self, archive: Archive, version: Version) -> None:
        try:
            patch.upload(self._client, archive.data, archive.digest)
        except Refused as refused:
            add_note(refused, "These files were sent: " + ", ".join(sorted(map(str, version.paths))))
            archive.large.explain(refused)
            raise


def _fetch(client: Client, needs: Mapping[str, Any]) -> dict[str, Any]:
    """Returns GET /environments. Where workers differ, an entry describes those that have this Python version."""
    document: dict[str, Any] = client.call("GET", "/environments").json()
    if missing := [name for name in ("environments", "program_max", "data_max") if name not in document]:
        error = MillraceError(f"GET /environments gives no {missing[0]}: check the URL, or upgrade the fleet")
        client._gateways.explain(error)
        raise error
    if needs and "pool" in document:
        document = _for_pool(client, document, needs)
    for one in document["environments"]:
        one.update(next(iter(_own_variants(one)), {}))
    return document


def _for_pool(client: Client, usual: dict[str, Any], needs: Mapping[str, Any]) -> dict[str, Any]:
    """usual: the answer for jobs without needs. Adds "build_pool" if a build, which has none, would run elsewhere."""
    try:
        document: dict[str, Any] = client.call("GET", "/environments", **needs).json()
    except Refused as refused:
        if refused.code != "bad-parameter":
            raise
        return usual  # the refusal of a job reports it
    return document if document.get("pool") == usual["pool"] else document | {"build_pool": document.get("pool")}


def _await_reports(client: Client, name: str | None, needs: Mapping[str, Any]) -> dict[str, Any]:
    """Repeats _fetch while a worker that suits this process may be about to report."""
    start = time.monotonic()
    while True:
        document = _fetch(client, needs)
        listed = [one for one in document["environments"] if name in (None, one["name"])]
        if HERE not in map(_python, _usable(listed)) and any(one.get("settling") for one in listed):
            seconds = RESTART_SECONDS
        else:
            seconds = REPORT_SECONDS if _is_best_pending(listed) else 0
        if time.monotonic() - start >= seconds:
            return document
        time.sleep(0.2)


def _own_variants(environment: Listed) -> list[Listed]:
    return [variant for variant in environment.get("variants", ()) if _python(variant) == HERE]


def _packages_for(client: Client, wanted: Path | Requirements, document: dict[str, Any], name: str | None,
                  has_progress: bool) -> Packages:
    from .packages import Built, Packed  # most programs need neither subprocess nor tempfile

    names = ranked(document["environments"], name, has_packages=True, pool=document.get("pool"))
    by_name = {one["name"]: one for one in document["environments"]}
    if isinstance(wanted, Requirements):
        if name is None:
            check_pin(wanted)
        variants = sorted(_own_variants(by_name[names[0]]), key=lambda variant: not variant["has_builder"])
        return Built(client, wanted, names[0], variants[0]["platform"].get("abi") if variants else None,
                     document.get("build_pool"))
    return Packed(client, wanted, {**document, "environments": [by_name[one] for one in names]}, name, has_progress)


def ranked(environments: list[Listed], name: str | None, *, has_packages: bool = False,
           pool: str | None = None) -> list[str]:
    """Returns the names of the environments that can run the calls, the best first, or raises. Versions are unknown
    until a worker starts, so calling.py checks too. has_packages: they hide the environment's NumPy."""
    names = [one["name"] for one in environments]
    if name is not None and name not in names:
        raise MillraceError(f"the fleet has no environment {name!r}, only {', '.join(names) or 'none'}")
    candidates = _usable(environments) if name is None else [environments[names.index(name)]]
    fitting = [one for one in candidates if _python(one) == HERE]
    if not fitting and (known := [one for one in candidates if _python(one)]):
        versions = ", ".join(dict.fromkeys(f"{variant['versions']['python']} ({one['name']})"
                                           for one in known for variant in one.get("variants") or [one]))
        place = f"the pool {pool!r}" if pool else "the fleet"
        raise WrongPython(f"this is Python {HERE}, and {place} has {versions}: functions need the same version on "
                          "both sides. Start this program with that Python, or list one of this version in "
                          "MILLRACE_ENVIRONMENTS_FILE")
    fitting = fitting or [one for one in candidates if name is not None or "python" in one["interpreter"]]
    if not fitting:
        raise MillraceError("the fleet has no environment with Python that this key may use: see "
                            "docs/guide/programs.md for how to add one")
    numpy = _own_numpy() if len(fitting) > 1 and not has_packages else None
    return [one["name"] for one in sorted(fitting, key=lambda one: _fit(one, numpy), reverse=True)]  # ties keep order


def _usable(environments: list[Listed]) -> list[Listed]:
    """The environments that the key may use. If there are none, returns all, so that the gateway's refusal of the job
    gives the reason."""
    return [one for one in environments if one["allowed"]] or environments


def _is_best_pending(environments: list[Listed]) -> bool:
    """Whether workers have reported the versions of other Pythons, but not yet of this interpreter."""
    own = [one for one in _usable(environments) if _is_this_interpreter(one["interpreter"])]
    return bool(own) and not any(map(_python, own)) and any(map(_python, environments))


def _fit(environment: Listed, here: str | None) -> tuple[bool, ...]:
    """here: the version of NumPy to match."""
    versions, interpreter = environment["versions"], environment["interpreter"]
    there = versions.get("numpy")
    return (_is_this_interpreter(interpreter),
            bool(here) and here == there,
            bool(here and there and _major(here) == _major(there)),
            bool(here and there),
            versions.get("python") == "{}.{}.{}".format(*sys.version_info),
            os.path.realpath(interpreter) == os.path.realpath(sys.executable))  # the base of a virtual environment


def _is_this_interpreter(path: str) -> bool:
    """A virtual environment links to the same file as its base but has other packages, so the folder counts too."""
    pairs = (path, sys.executable), (os.path.dirname(path), os.path.dirname(sys.executable))
    return all(os.path.realpath(there) == os.path.realpath(here) for there, here in pairs)


def _own_numpy() -> str | None:
    import importlib.metadata  # slow to import, and needed only to choose among several environments
    try:
        return rebuild.numpy_version() or importlib.metadata.version("numpy")
    except importlib.metadata.PackageNotFoundError:
        return None


def _python(environment: Listed) -> str:
    """Returns major.minor, such as "3.11"; empty if it is unknown or the interpreter is not Python."""
    return ".".join(environment["versions"].get("python", "").split(".")[:2])


def _major(version: str) -> str:
    return version.partition(".")[0]

# SPDX-License-Identifier: Apache-2.0
"""Shared by the recorder and the tests: sending requests, querying all stored data, and copying a run of `map`."""

import io
import os
import re
import shutil
from typing import Any, Dict, Iterable, List, Optional

from PIL import Image

import recording

# A dead message without an id is listed by a checksum, which covers the time at which it died.
TIME = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:.]+Z|^d-[0-9a-f]{32}$")
RECORDED = "/recorded"  # replaces the path of the folder in which a run of map was recorded
ENDED = ("completed", "failed", "cancelled")
SCHEDULED = "scheduled"  # the label of jobs that a schedule creates after the recording was loaded


def settings(folder: str) -> Dict[str, str]:
    """The settings that name a recording's lists of commands and environments."""
    files = {"MILLRACE_COMMANDS_FILE": "commands.json", "MILLRACE_ENVIRONMENTS_FILE": "environments.json"}
    paths = {name: os.path.join(folder, file) for name, file in files.items()}
    return {name: path for name, path in paths.items() if os.path.exists(path)}


def start_gateways(fleet: Any, folder: str, **more: Any) -> None:
    """The first gateway needs no key. If the recording has a key file, a second one uses it. `more`: their settings."""
    keys = os.path.join(folder, "keys.txt")
    fleet.start_gateway(wait=False, **more)
    if os.path.exists(keys):
        fleet.start_gateway(wait=False, MILLRACE_API_KEY_FILE=keys, **more)
    for gateway in fleet.gateways:
        gateway.wait_ready(60)


def key_of(name: str) -> str:
    return f"test-key-of-{name}"


def call_as(fleet: Any, sender: Optional[str], method: str, path: str, headers: Optional[Dict[str, str]] = None,
            **more: Any) -> Any:
    """Makes a request with this sender's key to the gateway that requires keys, or without a sender to the other
    one."""
    if sender:
        more["gateway"], headers = fleet.gateways[1], {**(headers or {}), "Authorization": f"Bearer {key_of(sender)}"}
    return fleet.call(method, path, headers=headers, **more)


def request(method: str, path: str, body: bytes = b"", media: str = "application/octet-stream") -> Dict[str, str]:
    """A request in the form in which a recording stores it."""
    return {"method": method, "path": path, "type": media, "body": recording.text_of(body)}


def send(fleet: Any, call: Dict[str, str], more: str = "", key: Optional[str] = None,
         sender: Optional[str] = None) -> Any:
    """Sends a recorded request. `more` is extra query parameters, each preceded by &. `key` is the Idempotency-Key."""
    headers = {"Content-Type": call["type"], **({"Idempotency-Key": key} if key else {})}
    body = recording.bytes_of(call["body"])
    return call_as(fleet, sender, call["method"], call["path"] + more, headers, data=body)


def listed(fleet: Any, query: str = "") -> Dict[str, Any]:
    """GET /jobs, without the jobs that a schedule may add at any moment."""
    page = fleet.call("GET", f"/jobs?limit=1000{query}").json()
    return {**page, "jobs": [job for job in page["jobs"] if job.get("label") != SCHEDULED]}


def pull_again(fleet: Any) -> List[Dict[str, str]]:
    """Pulls one result with a fixed Idempotency-Key, so that each call returns the same one."""
    return fleet.call("POST", "/pullCompleted?top=1", headers={"Idempotency-Key": "batch"}).json()


def _pixels(content: bytes) -> Any:
    image = Image.open(io.BytesIO(content))
    return image.size, image.mode, image.tobytes()


def is_result(about: Dict[str, Any], name: str, answer: Any) -> bool:
    """Whether the response is the recorded result of this request, byte for byte. Images are compared by pixels,
    because another release of the image library may compress them differently."""
    result = {**about["results"], **about.get("expected", {})}[name]
    old = recording.bytes_of(result["body"])
    is_same = answer.content == old or (name == "image" and _pixels(answer.content) == _pixels(old))
    return answer.status_code == 200 and answer.headers["Content-Type"] == result["type"] and is_same


# ---- responses


def _without_times(value: Any) -> Any:
    """The response without timestamps and without durations that are still growing."""
    if isinstance(value, dict):
        growing = () if value.get("state") in ENDED else ("wait_seconds", "run_seconds")
        return {name: _without_times(each) for name, each in value.items() if name not in growing}
    if isinstance(value, list):
        return [_without_times(each) for each in value]
    return TIME.sub("TIME", value) if isinstance(value, str) else value


def _ask(fleet: Any, sender: str, method: str, path: str) -> Dict[str, Any]:
    """The status and content of a response, without the sentences meant for people."""
    answer = call_as(fleet, sender, method, path, {"Accept": "application/json"})
    content = {name: value for name, value in answer.json().items() if name not in ("title", "detail", "says")}
    return {"status": answer.status_code, "content": _without_times(content)}


def answers(fleet: Any, folder: str) -> Dict[str, Any]:
    """Returns path -> a gateway's response about a loaded recording. Call it before any worker has run."""
    about = recording.read_json(os.path.join(folder, "about.json"))
    paths = [f"/groups/{group}{more}" for group in about["groups"].values() for more in ("", "/ends?after=0")]
    found = {path: _without_times(fleet.call("GET", path).json()) for path in (*paths, "/dead")}
    found["/jobs?limit=1000"] = _without_times(listed(fleet))
    for sender, method, path in about.get("questions", ()):
        found[f"{method} {path} as {sender}"] = _ask(fleet, sender, method, path)
    for job in about["jobs"]:
        answer = fleet.call("GET", f"/jobs/{job['id']}/result")
        found[f"/jobs/{job['id']}/result"] = {
            "status": answer.status_code, "type": answer.headers["Content-Type"],
            "etag": answer.headers.get("ETag", ""), "body": recording.text_of(answer.content)}
    return found


def differences(old: Any, new: Any, where: str = "") -> Iterable[str]:
    """Yields what the new response lacks or changes. Added fields are allowed."""
    if isinstance(old, dict) and isinstance(new, dict):
        for name, value in old.items():
            if name in new:
                yield from differences(value, new[name], f"{where} {name}")
            else:
                yield f"{where} {name} is missing"
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for number, (one, other) in enumerate(zip(old, new)):
            yield from differences(one, other, f"{where} [{number}]")
    elif old != new:
        yield f"{where} was {old!r} and is {new!r}"


# ---- a run of `millrace map` --------------------------------------------------------------


def outputs(folder: str) -> Dict[str, bytes]:
    """Returns relative path -> content for the output files."""
    found = {}
    for path, subfolders, names in os.walk(folder):
        subfolders[:] = [name for name in subfolders if name != ".millrace"]
        for name in names:
            if name != "report.html":
                with open(os.path.join(path, name), "rb") as file:
                    found[os.path.relpath(file.name, folder)] = file.read()
    return found


def _copy_map(source: str, target: str, old_path: str, new_path: str) -> List[List[str]]:
    """Copies the dataset, the output folder and the joblog, and replaces the dataset's path in the journal. Returns the
    journal's lines, split into fields."""
    ignored = shutil.ignore_patterns("lock", "tmp", "report.html")
    for name in ("dataset", "map"):
        shutil.copytree(os.path.join(source, name), os.path.join(target, name), ignore=ignored)
    shutil.copyfile(os.path.join(source, "map.joblog"), os.path.join(target, "map.joblog"))
    journal = os.path.join(target, "map", ".millrace", "journal")
    with open(journal, encoding="utf-8") as file:
        text = file.read().replace(f"\t{old_path}/", f"\t{new_path}/")
    with open(journal, "w", encoding="utf-8") as file:
        file.write(text)
    return [line.split("\t") for line in text.splitlines()]


def keep_map(folder: str, target: str) -> None:
    """Saves the interrupted run, and the outputs of the complete run."""
    os.mkdir(target)
    _copy_map(folder, target, folder, RECORDED)
    whole = sorted(outputs(os.path.join(folder, "map-whole")).items())
    recording.write_json(os.path.join(target, "whole.json"),
                         {name: recording.text_of(content) for name, content in whole})


def restore_map(source: str, folder: str) -> List[List[str]]:
    """Restores an interrupted run and returns its journal's lines, split into fields. Sets the dataset's modification
    times from the journal, since git does not keep them."""
    lines = _copy_map(source, folder, RECORDED, folder)
    for line in lines:
        if line[0] == "file":
            os.utime(os.path.join(folder, "dataset", line[4]), ns=(int(line[3]), int(line[3])))
    return lines

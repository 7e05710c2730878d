# SPDX-License-Identifier: Apache-2.0
"""API key files, and HTTP clients that use the keys."""

import hashlib
import json


class KeyFile:
    """The key of the sender NAME is "key-of-NAME"."""

    def __init__(self, path):
        self.path = path

    def line(self, name, *more):
        return ":".join((name, hashlib.sha256(f"key-of-{name}".encode()).hexdigest(), *more))

    def write(self, *lines):
        draft = self.path.with_name(self.path.name + ".draft")  # a gateway must not see the file empty
        draft.write_text("".join(f"{line}\n" for line in lines))
        draft.replace(self.path)


def start_fleet(keys, servers, make_standing_fleet):
    """Starts two gateways that accept these keys, and a worker for the kinds hash, spin and run."""
    environments = keys.path.with_name("environments.json")
    environments.write_text(json.dumps({"python": {"interpreter": "/usr/bin/python3"}}))
    fleet = make_standing_fleet(servers, MILLRACE_API_KEY_FILE=keys.path, MILLRACE_ENVIRONMENTS_FILE=environments)
    fleet.start_gateway()
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="hash,spin,run")
    return fleet


class Caller:
    """Makes requests with one sender's key."""

    def __init__(self, fleet, name):
        self.fleet, self.name = fleet, name

    def __call__(self, method, path, headers=None, **more):
        defaults = {"Authorization": f"Bearer key-of-{self.name}", "Accept": "text/html, */*"}
        return self.fleet.call(method, path, headers=defaults | (headers or {}), **more)

    def made(self, method, path, **more):
        answer = self(method, path, **more)
        assert answer.status_code in (200, 201, 202), answer.text
        return answer.json()["id"]

    def job(self, data=b"x", query="", **more):
        """Submits a hash, waits for its result and returns its id."""
        job = self.made("PUT", f"/enqueue?iterations=1&{query}", data=data, **more)
        assert self("GET", f"/jobs/{job}/result?wait=30").status_code == 200
        return job


def sign_in(browser, name):
    browser.sees("Sign in")
    browser.write(f"key-of-{name}", "#key")
    browser.press("Enter")
    browser.sees("Signed in as")

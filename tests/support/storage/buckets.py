# SPDX-License-Identifier: Apache-2.0
"""A fleet whose jobs may use one new bucket of an S3 server (s3.py). Only the gateway gets the credentials."""

import hashlib
import json
import urllib.parse

ANN = {"Authorization": "Bearer ann"}


class BucketFleet:
    """Below in/ everyone may read, below out/ everyone may write, and below ann/ the key ann may."""

    def __init__(self, fleet, s3, folder, **gateway_env):
        self.fleet, self.s3, self.bucket = fleet, s3, s3.bucket()
        self.file, self.scratch = folder / "buckets.json", folder / "scratch"
        self.scratch.mkdir()
        self.allow(("in/", "read"), ("out/", "write"), ("ann/", "write", "ann"))
        (folder / "environments.json").write_text(json.dumps({"sh": {"interpreter": "/bin/sh"}}))
        (folder / "keys").write_text(f"ann:{hashlib.sha256(b'ann').hexdigest()}\n")
        self._env = {"MILLRACE_ENVIRONMENTS_FILE": folder / "environments.json", "MILLRACE_BACKOFF_BASE_SECONDS": 1}
        self._gateway_env = {"MILLRACE_BUCKETS_FILE": self.file, "MILLRACE_PROGRAM_KEY_FILE": folder / "keys",
                             **self._env, **s3.environment, **gateway_env}
        self.gateway = self.start_gateway()

    def allow(self, *entries):
        """Replaces the buckets file. An entry is a prefix within the bucket, an access, and perhaps names of keys."""
        draft = self.file.with_suffix(".new")
        draft.write_text(json.dumps([self.s3.entry(self.address(prefix), access, **({"keys": keys} if keys else {}))
                                     for prefix, access, *keys in entries]))
        draft.replace(self.file)

    def start_gateway(self, **env):
        return self.fleet.start_gateway(**self._gateway_env | env)

    def start_worker(self, **env):
        return self.fleet.start_worker(**{"MILLRACE_GATEWAY_URL": self.gateway.url, "TMPDIR": self.scratch,
                                          **self._env, **env})

    def address(self, key):
        return f"s3://{self.bucket}/{key}"

    def put(self, key, data):
        return self.s3.put(self.bucket, key, data)

    def get(self, key):
        return self.s3.get(self.bucket, key)

    def post(self, kind, data=None, headers=None, gateway=None, **params):
        """The answer to a submit. input and output are keys in the bucket."""
        params |= {name: self.address(params[name]) for name in ("input", "output") if name in params}
        query = urllib.parse.urlencode(params, doseq=True)
        headers = (ANN if kind == "run" else {}) | (headers or {})
        return self.fleet.call("POST", f"/jobs/{kind}?{query}", gateway, data=data, headers=headers)

    def submit(self, kind, data=None, **params):
        answer = self.post(kind, data, **params)
        assert answer.status_code == 202, answer.text
        return answer.json()["id"]

    def shell(self, script, data=None, **params):
        """Submits a script that gets the input's path as $1."""
        return self.submit("run", data, arg=["sh", "-c", script, "sh", "{in}"], **params)

    def completed(self, job, deadline=30):
        record = self.fleet.wait_end(job, deadline)
        assert record["state"] == "completed", record
        return record

    def failed(self, job, code, *words):
        record = self.fleet.wait_end(job)
        assert (record["state"], record.get("error", {}).get("code")) == ("failed", code), record
        assert all(word in record["error"]["detail"] for word in words), record
        return record

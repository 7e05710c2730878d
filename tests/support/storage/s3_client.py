# SPDX-License-Identifier: Apache-2.0
"""The S3 client of common/s3, as the program s3_driver."""

import json
import os
import subprocess

from harness import BUILD

PART = 16 << 20  # an object up to this size moves in one request


class Client:
    """client("head", key="a") returns the driver's answer. .opened is the outcome of opening the bucket."""

    def __init__(self, bucket, endpoint, environment, source="environment", region="eu-west-1", patience_ms=60000):
        sanitizers = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        self.process = subprocess.Popen(
            [os.path.join(BUILD, "s3_driver"), source, bucket, region, endpoint, str(patience_ms)],
            env={**sanitizers, **environment}, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8")
        self.opened = self.answer()

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        if failure:
            self.process.kill()
        self.process.communicate()
        assert failure or self.process.returncode == 0

    def __call__(self, do, **fields):
        self.send({"do": do, **fields})
        return self.answer()

    def send(self, call):
        print(json.dumps(call, default=str), file=self.process.stdin, flush=True)

    def answer(self):
        return json.loads(self.process.stdout.readline())

    def together(self, calls):
        self.send(calls)
        return self.answer()

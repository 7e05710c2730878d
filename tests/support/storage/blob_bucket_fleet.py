# SPDX-License-Identifier: Apache-2.0
"""A fleet whose blob store is a bucket, and whose gateways and workers each have a directory of their own."""

import itertools
import pathlib

PREFIX = "fleet/blobs/"
TRAILER_BYTES = 256


class BlobBucketFleet:
    """Starts the programs of `fleet`. Its first two gateways serve the workers in turn."""

    def __init__(self, fleet, s3, bucket=None, **gateway_env):
        self.fleet, self.s3, self.bucket = fleet, s3, bucket or s3.bucket()
        self.settings = {"MILLRACE_BLOB_BUCKET": f"s3://{self.bucket}/{PREFIX}",
                         "MILLRACE_BLOB_BUCKET_REGION": s3.region, "MILLRACE_BLOB_BUCKET_ENDPOINT": s3.endpoint,
                         "MILLRACE_BLOB_BUCKET_CREDENTIALS": "environment", **s3.environment, **gateway_env}
        self._numbers = itertools.count(1)

    def _directory(self):
        return pathlib.Path(f"{self.fleet.blob_dir}-{next(self._numbers)}")

    def start_gateway(self, **env):
        return self.fleet.start_gateway(**{"MILLRACE_BLOB_DIR": self._directory(), **self.settings, **env})

    def start_worker(self, **env):
        gateway = self.fleet.gateways[len(self.fleet.workers) % len(self.fleet.gateways[:2])]
        own = {"MILLRACE_BLOB_DIR": self._directory(), "MILLRACE_BLOB_URL": gateway.url}
        return self.fleet.start_worker(**(own | env))

    def names(self, start=""):
        """Of the blobs and their marks in the bucket."""
        return [key.removeprefix(PREFIX) for key in self.s3.keys(self.bucket, PREFIX + start)]

    def stored(self, name):
        return self.s3.get(self.bucket, PREFIX + name)

    def store(self, name, data):
        self.s3.put(self.bucket, PREFIX + name, data)


def files_of(running):
    """The names of the sealed blobs in a program's directory."""
    folder = pathlib.Path(running.program.env["MILLRACE_BLOB_DIR"])
    return [path.name for path in folder.glob("??/*") if not path.suffix]

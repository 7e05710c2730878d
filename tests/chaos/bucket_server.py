# SPDX-License-Identifier: Apache-2.0
"""The S3 server of a run with --buckets. One bucket is the blob store, and another holds the jobs' objects.

The server is Garage, because SeaweedFS takes longer to restart than most faults last.
"""

import os
import time

import botocore.exceptions

from harness import patience
from report import Finding
from s3 import Garage
from suite import conda

ABORT_SECONDS = 60  # time allowed for aborting the multipart uploads of broken attempts
S3_ERRORS = (botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError)


def why_not_here():
    """Why --buckets cannot run on this machine; empty if it can. Installs Garage if it is missing."""
    os.environ["PATH"] = os.pathsep.join([os.environ["PATH"], *conda.provide((Garage.PROGRAM,))])
    return Garage.why_not_here()


class Buckets:
    """The two buckets on a server, and the checks of their contents."""

    def __init__(self, server):
        self.server = server
        self.blobs, self.data = self.server.bucket(), self.server.bucket()
        self._verified = {}  # key -> the ETag in its job's record, of this burst
        self._earlier = {}  # the same of the burst before
        self._reported = set()  # ids of uploads that an earlier burst has left

    def gateway_settings(self, endpoint):
        return {"MILLRACE_BLOB_BUCKET": f"s3://{self.blobs}/fleet/", "MILLRACE_BLOB_BUCKET_ENDPOINT": endpoint,
                "MILLRACE_BLOB_BUCKET_REGION": self.server.region, "MILLRACE_BLOB_BUCKET_CREDENTIALS": "environment",
                **self.server.environment}

    def entries(self, endpoint):
        """The content of MILLRACE_BUCKETS_FILE."""
        return [self.server.entry(self.address("in/"), "read", endpoint=endpoint),
                self.server.entry(self.address("out/"), "write", endpoint=endpoint)]

    def address(self, key):
        return f"s3://{self.data}/{key}"

    def put(self, key, data, is_over):
        """Returns the object's address."""
        _repeat(lambda: self.server.put(self.data, key, data), is_over)
        return self.address(key)

    def get(self, key, is_over):
        return _repeat(lambda: self.server.get(self.data, key), is_over)

    def verdict(self, job, record):
        """What is wrong with the output object of a completed job; empty if nothing."""
        data, written = self.server.get(self.data, job.output), record.get("written", {})
        if data is None:
            return "no output object"
        if not job.value(data):
            return "wrong result"
        found = {"object": self.address(job.output), "size": len(data), "etag": self.server.etag(self.data, job.output)}
        if not found.items() <= written.items():
            return "object of another attempt"
        self._verified[job.output] = written["etag"]
        return ""

    def leftovers(self, store_loss, gateway_died):
        """Called after the check of each burst. Finds open uploads, and objects that have changed since their check,
        also those of the burst before. store_loss: the fault by which Redis has lost data in this burst, or empty."""
        findings = [Finding("a multipart upload is left", f"{upload['Bucket']}/{upload['Key']}",
                            store_loss or ("gateway-killed" if gateway_died and self._is_empty(upload) else ""))
                    for upload in self._left_uploads()]
        if store_loss:  # a completed job may run again
            self._verified, self._earlier = {}, {}
        findings += [Finding("object replaced after its job ended", key)
                     for key, etag in (self._earlier | self._verified).items()
                     if self.server.etag(self.data, key) != etag]
        self._verified, self._earlier = {}, self._verified
        self.server.relay.requests.clear()
        return findings

    def _left_uploads(self):
        start = time.monotonic()
        while (uploads := self._new_uploads()) and time.monotonic() < start + ABORT_SECONDS * patience():
            time.sleep(0.5)
        self._reported |= uploads.keys()
        return uploads.values()

    def _new_uploads(self):
        """By their ids."""
        return {upload["UploadId"]: {"Bucket": bucket, "Key": upload["Key"], "UploadId": upload["UploadId"]}
                for bucket in (self.blobs, self.data)
                for upload in self.server.call("list_multipart_uploads", Bucket=bucket).get("Uploads", [])
                if upload["UploadId"] not in self._reported}

    def _is_empty(self, upload):
        """A gateway records an upload before any worker can send a part."""
        return not self.server.call("list_parts", **upload).get("Parts")


def _repeat(call, is_over):
    """Repeats the call while the server is down."""
    while True:
        try:
            return call()
        except S3_ERRORS:
            if is_over():
                raise
            time.sleep(0.2)

# SPDX-License-Identifier: Apache-2.0
"""Real S3 servers for the tests: Garage and SeaweedFS. conftest.py has the fixtures `s3` (each in turn) and `garage`.

A server runs in a network namespace that has only loopback, and checks signatures. Programs under test reach it at
.endpoint, through .relay (s3_relay.py), which records, holds and delays their requests. The methods that read and
write objects use botocore inside the namespace, so the relay neither records nor delays them.

Faults: kill9(), restart(), sigstop(), sigcont(), and relay.lag_s. The fixtures undo them before the next test.
A server that is killed keeps what it has acknowledged.
"""

import itertools
import json
import os
import secrets
import shutil
import socket
import tempfile

import botocore.config
import botocore.exceptions
import botocore.handlers
import botocore.session

from harness import Program, Server, eventually
from network import Machine, inside, why_not_here
from s3_relay import Relay

PORT = 3900  # inside the namespace


class S3Server(Server):
    """Subclasses name the program, and have _configure(), which returns its arguments and environment."""

    PROGRAM = ""
    region = "eu-west-1"

    @classmethod
    def why_not_here(cls):
        """Why the server cannot run on this machine; empty if it can."""
        if not shutil.which(cls.PROGRAM):
            return f"{cls.PROGRAM} is not installed"
        reason = why_not_here()
        return reason and f"no network namespaces here: {reason}"

    def __init__(self):
        self.key_id, self.secret = "GK" + secrets.token_hex(12), secrets.token_hex(32)  # the form that Garage requires
        self.environment = {"AWS_ACCESS_KEY_ID": self.key_id, "AWS_SECRET_ACCESS_KEY": self.secret}
        self._numbers = itertools.count(1)
        self._client = self._new_client()
        self.path = tempfile.mkdtemp(prefix="millrace-s3-")
        self.machine = Machine(self.PROGRAM, "127.0.0.1", self.path)
        self.relay = Relay(self.machine, PORT)
        self.endpoint = f"http://127.0.0.1:{self.relay.port}"
        self.inner_endpoint = f"http://127.0.0.1:{PORT}"  # for programs in self.machine: without the relay
        argv, env = self._configure()
        program = Program(self.PROGRAM, [*self.machine.within, *argv], {"PATH": os.defpath, **env},
                          os.path.join(self.path, "server.log"))
        super().__init__(program, self._serves)
        try:
            self._set_up()
            self.wait_ready()
        except BaseException:
            self.close()
            raise

    def close(self):
        self.relay.close()
        self.process.kill()
        self.machine.holder.kill()
        shutil.rmtree(self.path, ignore_errors=True)

    def reset(self):
        """Undoes all faults and forgets the recorded requests. The buckets of earlier tests stay."""
        self.relay.lag_s = 0
        self.relay.requests.clear()
        if self.is_alive():
            self.sigcont()
        else:
            self.restart()
        return self

    def entry(self, prefix, access, **more):
        """An entry of MILLRACE_BUCKETS_FILE, for a gateway that has .environment."""
        return {"prefix": prefix, "access": access, "credentials": "environment", "region": self.region,
                "endpoint": self.endpoint, **more}

    def call(self, operation, **parameters):
        """Any operation of botocore's S3 client, such as call("head_object", Bucket=.., Key=..)."""
        with inside(self.machine):
            return getattr(self._client, operation)(**parameters)

    def bucket(self):
        """Creates a bucket and returns its name."""
        name = f"bucket-{next(self._numbers)}"
        self.call("create_bucket", Bucket=name)
        return name

    def put(self, bucket, key, data):
        """Returns the ETag, without quotes."""
        return self.call("put_object", Bucket=bucket, Key=key, Body=data)["ETag"].strip('"')

    def get(self, bucket, key):
        """The object's bytes, or None if there is no such object."""
        try:
            return self.call("get_object", Bucket=bucket, Key=key)["Body"].read()
        except self._client.exceptions.NoSuchKey:
            return None

    def etag(self, bucket, key):
        """Without quotes."""
        return self.call("head_object", Bucket=bucket, Key=key)["ETag"].strip('"')

    def delete(self, bucket, key):
        self.call("delete_object", Bucket=bucket, Key=key)

    def keys(self, bucket, prefix=""):
        return [one["Key"] for one in self._list("list_objects_v2", "Contents", Bucket=bucket, Prefix=prefix)]

    def uploads(self, bucket):
        """The keys of the open multipart uploads, one for each upload."""
        return [one["Key"] for one in self._list("list_multipart_uploads", "Uploads", Bucket=bucket)]

    def _list(self, operation, field, **parameters):
        with inside(self.machine):
            pages = self._client.get_paginator(operation).paginate(**parameters)
            return [one for page in pages for one in page.get(field, [])]

    def _new_client(self):
        session = botocore.session.Session()
        for name in "config_file", "credentials_file":
            session.set_config_variable(name, os.devnull)
        # With "Expect: 100-continue" and an empty body, botocore misreads the next answer on the connection.
        session.unregister("before-call.s3", botocore.handlers.add_expect_header)
        config = botocore.config.Config(signature_version="s3v4", s3={"addressing_style": "path"}, proxies={},
                                        retries={"total_max_attempts": 3, "mode": "standard"}, max_pool_connections=32)
        return session.create_client("s3", self.region, endpoint_url=f"http://127.0.0.1:{PORT}", config=config,
                                     aws_access_key_id=self.key_id, aws_secret_access_key=self.secret)

    def _listens(self):
        with inside(self.machine), socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", PORT)) == 0

    def _serves(self):
        """Whether objects can be written and read. For 15 s after its start, SeaweedFS may delay the first write to
        any bucket but its very first, so this writes to two."""
        if not self._listens():
            return False
        try:
            existing = [one["Name"] for one in self.call("list_buckets")["Buckets"]]
            for bucket in "ready-1", "ready-2":
                if bucket not in existing:
                    self.call("create_bucket", Bucket=bucket)
                self.put(bucket, "probe", b"ready")
            return self.get(bucket, "probe") == b"ready"
        except (botocore.exceptions.ClientError, botocore.exceptions.BotoCoreError):
            return False

    def _set_up(self):
        """What a running server needs once before it serves."""

    def _write(self, name, text):
        with open(os.path.join(self.path, name), "w", encoding="utf-8") as file:
            file.write(text)
        return file.name


class Garage(S3Server):
    """Garage sends no telemetry unless a trace sink is configured."""

    PROGRAM = "garage"

    def _configure(self):
        config = self._write("garage.toml", f"""
            metadata_dir = "{self.path}/meta"
            data_dir = "{self.path}/data"
            db_engine = "lmdb"
            replication_factor = 1
            compression_level = "none"
            rpc_bind_addr = "127.0.0.1:{PORT + 1}"
            rpc_public_addr = "127.0.0.1:{PORT + 1}"
            rpc_secret = "{secrets.token_hex(32)}"
            [s3_api]
            s3_region = "{self.region}"
            api_bind_addr = "127.0.0.1:{PORT}"
            """)
        self._garage = [shutil.which(self.PROGRAM), "--config", config]
        return [*self._garage, "server"], {"RUST_LOG": "warn"}

    def _set_up(self):
        eventually(self._listens, deadline=60, what="garage listens")
        node = eventually(lambda: self.admin("node", "id", "--quiet")).partition("@")[0]
        eventually(lambda: self.admin("status"))
        self.admin("layout", "assign", "--zone", "test", "--capacity", "100G", node)
        self.admin("layout", "apply", "--version", "1")
        self.admin("key", "import", "--yes", self.key_id, self.secret)
        self.admin("key", "allow", "--create-bucket", self.key_id)

    def admin(self, *words):
        """Runs a command of the garage program, such as admin("bucket", "deny", "--write", "--key", .., bucket)."""
        return self.machine.run(*self._garage, *words)


class SeaweedFS(S3Server):
    PROGRAM = "weed"
    PUBLIC = "public"  # anyone may read a bucket of this name

    def _configure(self):
        identity = {"name": "test", "credentials": [{"accessKey": self.key_id, "secretKey": self.secret}],
                    "actions": ["Admin", "Read", "Write", "List", "Tagging"]}
        anyone = {"name": "anonymous", "actions": [f"Read:{self.PUBLIC}", f"List:{self.PUBLIC}"]}
        self._write("s3.json", json.dumps({"identities": [identity, anyone]}))
        os.mkdir(os.path.join(self.path, "data"))
        # weed puts Unix sockets with fixed names into /tmp, so its folder becomes its /tmp. That may hide the program.
        self.machine.run("mount", "--bind", shutil.which(self.PROGRAM), self._write("program", ""))
        self.machine.run("mount", "--rbind", self.path, "/tmp")
        argv = ["/tmp/program", "-logtostderr", "server", "-dir=/tmp/data", "-ip=127.0.0.1", "-master.telemetry=false",
                "-master.peers=none", "-master.volumeSizeLimitMB=1024", "-volume.max=10000", "-volume.minFreeSpace=0",
                "-s3", f"-s3.port={PORT}", "-s3.port.iceberg=0", "-s3.config=/tmp/s3.json"]
        return argv, {"HOME": "/tmp", "WEED_MASTER_VOLUME_GROWTH_COPY_1": "1"}  # one volume for each bucket, not seven

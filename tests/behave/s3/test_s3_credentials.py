# SPDX-License-Identifier: Apache-2.0
"""The sources of credentials, with stand-ins on loopback for STS and the metadata services."""

import contextlib
import itertools
import json
import time
import urllib.parse

import pytest

from harness import IS_SANITIZED, eventually
from s3_client import Client
from s3_stand_in import Answer, StandIn, error

OTHER_KEY = {"AWS_ACCESS_KEY_ID": "ENVIRONMENT", "AWS_SECRET_ACCESS_KEY": "secret"}
ROLES = "/latest/meta-data/iam/security-credentials/"
HOUR = 3600
sets_clocks = pytest.mark.skipif(IS_SANITIZED, reason="a sanitizer must be the first library")


class Issuer(StandIn):
    """STS, a container's endpoint and IMDSv2 in one. It issues the keys KEY1, KEY2, .. with TOKEN/1, TOKEN/2, .."""

    def __init__(self, folder):
        super().__init__(self.issue)
        self._numbers = itertools.count(1)
        self.token_file, self._clock_file = folder / "token", folder / "clock"
        self.token_file.write_text("first+token\n")
        self.environment = {
            **OTHER_KEY, "AWS_ENDPOINT_URL_STS": self.url, "AWS_ROLE_ARN": "arn:aws:iam::1:role/r",
            "AWS_WEB_IDENTITY_TOKEN_FILE": str(self.token_file), "AWS_EC2_METADATA_SERVICE_ENDPOINT": self.url + "/",
            "AWS_CONTAINER_CREDENTIALS_FULL_URI": self.url + "/v1/credentials",
            "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": str(self.token_file)}
        self.set_clocks(0)

    def set_clocks(self, ahead_s):
        """Its own, and that of a client from .client()."""
        self.ahead_s = ahead_s
        self._clock_file.write_text(f"+{ahead_s}")

    @contextlib.contextmanager
    def client(self, source, bucket=None, patience_ms=60000, **more):
        clock = {"LD_PRELOAD": "/usr/$LIB/faketime/libfaketime.so.1", "FAKETIME_TIMESTAMP_FILE": str(self._clock_file),
                 "FAKETIME_NO_CACHE": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
        environment = {**self.environment, **({} if IS_SANITIZED else clock), **more}
        with Client("b", (bucket or self).url, environment, source, patience_ms=patience_ms) as client:
            yield client

    def issue(self, request):
        if request.method == "PUT":
            is_valid = request.path == "/latest/api/token" and request.headers["X-aws-ec2-metadata-token-ttl-seconds"]
            return Answer(200, b"session") if is_valid else Answer(400)
        if request.path.startswith("/latest/") and request.headers["X-aws-ec2-metadata-token"] != "session":
            return Answer(401)
        if request.path == ROLES:
            return Answer(200, b"role\n")
        number = next(self._numbers)
        key = {"AccessKeyId": f"KEY{number}", "SecretAccessKey": "secret",
               "Expiration": time.strftime("%FT%TZ", time.gmtime(time.time() + self.ahead_s + HOUR))}
        if request.method == "GET":
            return Answer(200, json.dumps({**key, "Token": f"TOKEN/{number}"}).encode())
        xml = "".join(f"<{name}>{text}</{name}>" for name, text in {**key, "SessionToken": f"TOKEN/{number}"}.items())
        for name in "Credentials", "AssumeRoleWithWebIdentityResult", "AssumeRoleWithWebIdentityResponse":
            xml = f"<{name}>{xml}</{name}>"
        return Answer(200, xml.encode())


@pytest.fixture
def issuer(tmp_path):
    with Issuer(tmp_path) as server:
        yield server


def signed(client):
    return dict(urllib.parse.parse_qsl(client("sign", key="k")["url"].partition("?")[2]))


def key_of(query):
    return query["X-Amz-Credential"].partition("/")[0], query.get("X-Amz-Security-Token")


def test_the_environment_contacts_nobody(issuer):
    with issuer.client("environment", AWS_SESSION_TOKEN="a+b/c=") as client:
        assert key_of(signed(client)) == ("ENVIRONMENT", "a+b/c=")
    assert not issuer.requests


@sets_clocks
def test_a_file_is_read_again_and_a_broken_one_is_ignored(issuer, tmp_path, capfd):
    path = tmp_path / "credentials"
    text = ("[default]\naws_access_key_id=DEFAULT\naws_secret_access_key=s\n\n[ mill ] ; ours\r\n"
            "# aws_session_token = no\nAWS_ACCESS_KEY_ID = {} # note\r\naws_secret_access_key = s\n"
            "[other]\naws_session_token = no\n")
    path.write_text(text.format("OLD"))
    with issuer.client("file", AWS_SHARED_CREDENTIALS_FILE=str(path)) as client:
        assert key_of(signed(client)) == ("DEFAULT", None)
    with issuer.client(f"file:{path}", AWS_PROFILE="mill") as client:
        assert key_of(signed(client)) == ("OLD", None)
        path.write_text("[mill]\n")
        issuer.set_clocks(10)
        assert key_of(signed(client)) == ("OLD", None)
        path.write_text(text.format("NEW"))
        issuer.set_clocks(20)
        assert key_of(signed(client)) == ("NEW", None)
    assert "credentials-kept" in capfd.readouterr().err


@pytest.mark.parametrize("source, changes, words", [
    ("chain", {}, "must be environment, file"),
    ("environment", {"AWS_SECRET_ACCESS_KEY": ""}, "AWS_SECRET_ACCESS_KEY"),
    ("file:/nowhere", {}, "/nowhere"),
    ("file:/dev/null", {"AWS_PROFILE": "mill"}, "[mill]"),
    ("web-identity", {"AWS_ROLE_ARN": ""}, "AWS_ROLE_ARN"),
    ("web-identity", {"AWS_WEB_IDENTITY_TOKEN_FILE": "/nowhere"}, "/nowhere"),
    ("container", {"AWS_CONTAINER_CREDENTIALS_FULL_URI": ""}, "AWS_CONTAINER_CREDENTIALS_FULL_URI"),
    ("instance", {"AWS_EC2_METADATA_SERVICE_ENDPOINT": "127.0.0.1"}, "http://"),
])
def test_an_incomplete_source_is_refused_although_others_would_work(issuer, source, changes, words):
    with issuer.client(source, **changes) as client:
        assert client.opened["error"] == "bad-setting" and words in client.opened["detail"]
    assert not issuer.requests


@pytest.mark.parametrize("source", ["web-identity", "container", "instance"])
@sets_clocks
def test_a_key_is_fetched_once_and_renewed_before_it_expires(issuer, source):
    with issuer.client(source) as client:
        assert not issuer.requests
        urls = [one["url"] for one in client.together([{"do": "sign", "key": "k"}] * 8)]
        assert all("=KEY1%2F" in url for url in urls)
        issuer.set_clocks(HOUR // 4)
        assert key_of(signed(client)) == ("KEY1", "TOKEN/1")
        issuer.set_clocks(HOUR * 3 // 4)
        assert key_of(signed(client)) == ("KEY2", "TOKEN/2")
    last = {"web-identity": "/", "container": "/v1/credentials", "instance": ROLES + "role"}[source]
    assert issuer.requests[-1].path == last


def test_sts_gets_the_role_and_the_current_token(issuer):
    with issuer.client("web-identity") as client:
        issuer.token_file.write_text("second+token")
        signed(client)
    assert dict(urllib.parse.parse_qsl(issuer.requests[0].body.decode())) == {
        "Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": "arn:aws:iam::1:role/r",
        "RoleSessionName": "millrace", "WebIdentityToken": "second+token"}


def test_the_containers_endpoint_gets_the_token_from_the_file_or_the_variable(issuer):
    for more in {}, {"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": ""}:
        with issuer.client("container", AWS_CONTAINER_AUTHORIZATION_TOKEN="variable", **more) as client:
            signed(client)
    assert [one.headers["Authorization"] for one in issuer.requests] == ["first+token", "variable"]


@pytest.mark.parametrize("source", ["container", "instance"])
def test_metadata_never_goes_through_a_proxy(issuer, source):
    with StandIn(Answer(403)) as proxy, issuer.client(source, http_proxy=proxy.url, all_proxy=proxy.url) as client:
        assert key_of(signed(client))[0] == "KEY1" and not proxy.requests


@sets_clocks
def test_a_key_is_kept_while_renewals_fail_but_not_to_its_end(issuer):
    with issuer.client("container", patience_ms=1500) as client:
        eventually(lambda: "url" in client("sign", key="k"))
        issuer.answers = [Answer(500)]
        issuer.set_clocks(HOUR - 300)
        query = signed(client)
        assert key_of(query)[0] == "KEY1" and int(query["X-Amz-Expires"]) <= 300 + 60  # it is backdated by a minute
        issuer.set_clocks(HOUR - 10)
        assert client("sign", key="k")["error"] == "bucket-down"
        issuer.answers = [issuer.issue]
        eventually(lambda: "url" in client("sign", key="k"))


def test_a_keys_life_is_measured_on_the_sources_clock(issuer):
    issuer.ahead_s = -2 * HOUR
    with issuer.client("container") as client:
        assert key_of(signed(client))[0] == "KEY1"


@pytest.mark.parametrize("answer", [Answer(500), Answer(200, b"{}"), Answer(429)])
def test_a_failing_source_is_asked_again(issuer, answer):
    issuer.answers = [answer, issuer.issue]
    with issuer.client("container") as client:
        assert key_of(signed(client))[0] == "KEY1"


@pytest.mark.parametrize("source, answers, words", [
    ("web-identity", [Answer(403, b"<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>")],
     "STS refuses (403 AccessDenied)"),
    ("container", [Answer(401)], "refuses (401)"),
    ("instance", [Answer(403)], "refuses (403)"),
    ("instance", [Answer(200, b"session"), Answer(404)], "has no role"),
])
def test_a_refusal_is_final_and_no_other_source_is_tried(issuer, source, answers, words):
    issuer.answers = list(answers)
    with issuer.client(source) as client:
        failure = client("sign", key="k")
    assert failure["error"] == "bucket-denied" and words in failure["detail"] and source in failure["detail"]
    assert len(issuer.requests) == len(answers)


def test_a_token_that_s3_calls_expired_is_renewed(issuer):
    def answer(request):
        return error(400, "ExpiredToken") if key_of(request.query)[0] == "KEY1" else Answer(headers={"ETag": "e"})

    with StandIn(answer) as bucket, issuer.client("container", bucket) as client:
        assert client("head", key="k")["etag"] == "e"

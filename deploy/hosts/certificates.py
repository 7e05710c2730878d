# SPDX-License-Identifier: Apache-2.0
"""Keeps the authority and the two certificates of a playbook's fleet in SECRETS/tls.

    certificates.py SECRETS GATEWAY_NAMES SERVER_NAMES

The names are host names or IP addresses, separated by blanks. Prints JSON for tasks/tls_inspect.yml.

The certificates last as long as the authority, because nothing on the hosts could renew them between two runs.
"""

import hashlib
import ipaddress
import json
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "launcher"))

from fleet.access.authority import FOR_BROWSERS, Authority  # noqa: E402 (needs the path above)
from fleet.folder import Refused  # noqa: E402


def alternative_name(host: str) -> str:
    try:
        return f"IP:{ipaddress.ip_address(host.strip('[]'))}"
    except ValueError:
        if not re.fullmatch(r"(\*\.)?[\w.-]+", host, re.ASCII):
            raise Refused(f"no certificate can be for '{host}': give a host name or an IP address") from None
        return f"DNS:{host.lower()}"


def openssl(*arguments: str | Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["openssl", *arguments], check=False, capture_output=True, text=True)


def issue_if_outdated(authority: Authority, name: str, hosts: str) -> None:
    """An unchanged certificate stays, since RabbitMQ and Redis restart for a new one."""
    names = sorted(set(map(alternative_name, hosts.split())))
    certificate, key, issued_for = (Path(authority.path).with_name(name + end) for end in (".pem", ".key", ".names"))
    if (key.exists() and issued_for.exists() and issued_for.read_text().split() == names
            and not openssl("verify", "-CAfile", authority.path, certificate).returncode):
        return
    issued_for.unlink(missing_ok=True)  # an interruption may leave the old certificate beside a new key
    authority.issue(name, ",".join(names))
    if name == "gateway":
        authority.write_limited(FOR_BROWSERS, [each for each in names if each.startswith("DNS:")])
    issued_for.write_text("\n".join(names) + "\n")


def main(secrets: str, gateway_hosts: str, server_hosts: str) -> None:
    folder = Path(secrets, "tls").absolute()
    folder.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    folder.mkdir(mode=0o700, exist_ok=True)
    authority = Authority(folder)
    end = openssl("x509", "-in", authority.path, "-noout", "-enddate", "-checkend", "0")
    if end.returncode:
        raise Refused(f"the fleet's authority has expired: delete {folder}, and run the playbook on all hosts")
    issue_if_outdated(authority, "gateway", gateway_hosts)
    issue_if_outdated(authority, "servers", server_hosts)
    print(json.dumps({"folder": str(folder), "checksum": hashlib.sha256(Path(authority.path).read_bytes()).hexdigest(),
                      "end": end.stdout.splitlines()[0].removeprefix("notAfter=")}))


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except Refused as refusal:
        sys.exit(str(refusal))

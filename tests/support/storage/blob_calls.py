# SPDX-License-Identifier: Apache-2.0
"""The calls of /blobs, and the files that they leave."""

import os

JOB = "0193489c-aaaa-7bbb-8ccc-0123456789ab"
BYTES = bytes(range(256)) * 2000  # 512,000


def files(fleet):
    """All that lies in the directory, finished or not."""
    return sorted(os.path.join(folder, name) for folder, _, names in os.walk(fleet.blob_dir) for name in names)


def put(fleet, data=BYTES, name="", status=201, **more):
    answer = fleet.call("PUT", f"/blobs{name}", data=data, **more)
    assert answer.status_code == status, f"{answer.status_code} {answer.text}"
    return answer.json()


def get(fleet, blob, status=200, gateway=None, **headers):
    answer = fleet.call("GET", f"/blobs/{blob}", gateway, headers={k.replace("_", "-"): v for k, v in headers.items()})
    assert answer.status_code == status, f"{answer.status_code} {answer.text[:300]}"
    return answer

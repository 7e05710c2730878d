# SPDX-License-Identifier: Apache-2.0
"""python3 bundle.py OUT.zip: writes the packer as a zip file that Python runs. The same sources give the same bytes."""
from __future__ import annotations

import io
import sys
import zipfile
from pathlib import Path

MAIN = b"import sys\nfrom packer.command import main\nsys.exit(main(sys.argv[1:]))\n"


def bundle() -> bytes:
    """Returns the zip file. It is not compressed, so its bytes do not depend on the version of zlib."""
    here = Path(__file__)
    files = {f"packer/{path.name}": path.read_bytes() for path in here.parent.glob("*.py") if path.name != here.name}
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as archive:
        for name, data in sorted({"__main__.py": MAIN, **files}.items()):
            archive.writestr(zipfile.ZipInfo(name), data)  # a ZipInfo has a fixed timestamp
    return packed.getvalue()


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: python3 bundle.py OUT.zip")
    Path(sys.argv[1]).write_bytes(bundle())

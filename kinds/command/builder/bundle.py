# SPDX-License-Identifier: Apache-2.0
"""python3 bundle.py PACKER.zip OUT.zip: writes the builder and the packer as one zip file that Python runs."""

import io
import sys
import zipfile
from pathlib import Path

MAIN = b"import sys\nfrom builder.main import main\nsys.exit(main(*sys.argv[1:]))\n"


def bundle(packer: Path) -> bytes:
    here = Path(__file__)
    with zipfile.ZipFile(packer) as archive:
        files = {name: archive.read(name) for name in archive.namelist()}
    files |= {f"builder/{path.name}": path.read_bytes() for path in here.parent.glob("*.py") if path.name != here.name}
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as archive:
        for name, data in sorted({**files, "__main__.py": MAIN}.items()):
            archive.writestr(zipfile.ZipInfo(name), data)  # a ZipInfo has a fixed timestamp
    return packed.getvalue()


if __name__ == "__main__":
    Path(sys.argv[2]).write_bytes(bundle(Path(sys.argv[1])))

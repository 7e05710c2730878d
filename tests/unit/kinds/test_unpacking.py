# SPDX-License-Identifier: Apache-2.0
"""An archive that the tar reader accepts unpacks as with GNU tar. Any other is rejected with a reason."""
import bz2
import gzip
import io
import itertools
import lzma
import os
import random
import subprocess
import tarfile
import zipfile

import pytest

from harness import BUILD


def archive(words):
    """Builds a tar from words like `file`, `folder/`, `symlink@target` and `hardlink=target`. All files differ."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as tar:
        for number, word in enumerate(words):
            name, _, target = word.replace("=", "@").partition("@")
            member = tarfile.TarInfo(name)
            member.linkname, member.mode = target, 0o755
            member.type = (tarfile.SYMTYPE if "@" in word else tarfile.LNKTYPE if "=" in word else
                           tarfile.DIRTYPE if word.endswith("/") else tarfile.REGTYPE)
            member.size = number + 1 if member.isreg() else 0
            tar.addfile(member, io.BytesIO(bytes(member.size)))
    return packed.getvalue()


def contents(folder):
    return {str(path.relative_to(folder)): os.readlink(path) if path.is_symlink() else path.is_dir() or
            path.read_bytes() for path in folder.rglob("*")}


@pytest.fixture
def unpack(tmp_path):
    """Unpacks an archive and returns the error. On success, compares the files with GNU tar's and returns ""."""
    numbers = itertools.count()

    def run(data):
        place = tmp_path / str(next(numbers))
        for name in "ours", "gnu":
            (place / name).mkdir(parents=True)
        (place / "tar").write_bytes(data)
        with (place / "tar").open("rb") as file:
            ended = subprocess.run([os.path.join(BUILD, "unpack-probe"), place / "ours"], stdin=file,
                                   capture_output=True, text=True, check=False)
        assert ended.returncode in {0, 1}, ended.stderr
        if ended.returncode == 0:
            subprocess.run(["tar", "-xf", "../tar"], cwd=place / "gnu", check=True, capture_output=True)
            assert contents(place / "ours") == contents(place / "gnu")
        return ended.stderr
    return run


@pytest.mark.parametrize("words", ["a a=a", "d/ d/a d/a=./d/a d/", "a a", "a b=a a", "a b=a a=b", "a a/ a/b", "a/ a",
                                   "l@a l", "l@a l/ l/b", "a l@a d/m=l", "a d/l@./../a", "l@a l=l"])
def test_the_last_entry_with_a_name_wins(unpack, words):
    assert unpack(archive(words.split())) == ""


@pytest.mark.parametrize(("words", "reason"), [
    ("d/l@../x m=d/l", "leads out"),
    ("d/e/l@../../x d/f/m=d/e/l d/n=d/f/m", "leads out"),
    ("a b=c", "no earlier file"),
    ("a=a", "no earlier file"),
    ("d/ b=d", "no earlier file"),
    ("d/a l@d b=l/a", "no earlier file"),
    ("d/ l@d l/a", "tar -h"),
    ("a a/b", "both a file and a folder"),
    ("a/b a", "both a file and a folder"),
    pytest.param("x" * 256, "255 bytes", id="long"),
])
def test_the_reader_rejects_archives_that_cannot_be_unpacked(unpack, words, reason):
    assert reason in unpack(archive(words.split()))


def test_an_archive_that_the_reader_accepts_always_unpacks(unpack):
    rng, names = random.Random(1), ["a", "b", "a/b", "b/a"]
    forms = ["{}", "{}", "{}/", "{}@{}", "{}={}"]
    refusals = [unpack(archive([rng.choice(forms).format(*rng.choices(names, k=2)) for _ in range(4)]))
                for _ in range(200)]
    assert 20 < refusals.count("") < 180


def zipped(data):
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as file:
        file.writestr("a", data)
    return packed.getvalue()


@pytest.mark.parametrize("size", [10, 5000])
@pytest.mark.parametrize(("wrap", "words"), [(zipped, "zip file"), (gzip.compress, "Content-Encoding: gzip"),
                                             (bz2.compress, "bzip2"), (lzma.compress, "xz"), (bytes, "?name=FILE")])
def test_the_error_for_another_format_names_that_format(unpack, wrap, words, size):
    assert words in unpack(wrap(random.Random(1).randbytes(size)))


def test_a_tar_whose_first_name_looks_like_a_magic_number_is_unpacked(unpack):
    assert unpack(archive(["BZh9.py"])) == ""

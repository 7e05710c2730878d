# SPDX-License-Identifier: Apache-2.0
"""An archive that the reader accepts unpacks as with GNU tar; the others are refused with the reason."""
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
    """Of `file`, `folder/`, `symlink@target` and `hardlink=target`. Each file has other bytes."""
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
    """Returns the refusal, or "" after it has compared the files with those of GNU tar."""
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
def test_the_later_entry_of_a_name_counts(unpack, words):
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
def test_what_could_not_be_unpacked_is_refused_by_the_reader(unpack, words, reason):
    assert reason in unpack(archive(words.split()))


def test_no_order_of_entries_passes_the_reader_and_fails_later(unpack):
    dice, names = random.Random(1), ["a", "b", "a/b", "b/a"]
    forms = ["{}", "{}", "{}/", "{}@{}", "{}={}"]
    refusals = [unpack(archive([dice.choice(forms).format(*dice.choices(names, k=2)) for _ in range(4)]))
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
def test_other_formats_are_called_by_their_names(unpack, wrap, words, size):
    assert words in unpack(wrap(random.Random(1).randbytes(size)))


def test_a_file_whose_name_begins_like_another_format_is_a_file(unpack):
    assert unpack(archive(["BZh9.py"])) == ""

# SPDX-License-Identifier: Apache-2.0
"""The records of calls and their outcomes, which the other folders exchange."""
from __future__ import annotations

import hashlib
import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from .regional import Regional
from .state import Place, settings

if TYPE_CHECKING:
    from .._executor.results import RemoteValue
    from .._worker.watching import FileUse
    from ..futures import Future

LARGE_BYTES = 256 * 1024  # a piece of this size is uploaded by itself: a larger input would become a blob anyway

Span = tuple[str, int, int]  # the id of a blob or job, and an offset and a length in that blob or result
Run = tuple[str, int]  # the id of the calls that run together, and the number of one of them, from 1


class Call(NamedTuple):
    function: Callable[..., Any]
    arguments: Sequence[Any]
    named: Mapping[str, Any]


class Piece:
    """Bytes of a pickle or of a large array, which the snapshots of many calls may share.

    Only an array in the value of a future may be a memoryview, so bytes() of any other piece copies nothing.
    """

    __slots__ = "data", "_key", "__weakref__"

    def __init__(self, data: bytes | memoryview, key: str = "") -> None:
        self.data, self._key = data, key

    def key(self) -> str:
        """Pieces with the same key share an upload. It is a checksum, unless one was given."""
        self._key = self._key or hashlib.sha256(self.data).hexdigest()
        return self._key


class Pickled(NamedTuple):
    parts: Sequence[Piece]
    buffers: Sequence[Piece]  # its large arrays


class Reach(NamedTuple):
    """Which parts of the State concern the functions and classes of a call."""

    modules: frozenset[str]
    variables: list[Place]
    has_argv: bool
    key: tuple[int, ...]  # the id() of each object in kept
    kept: list[Any]  # the own modules, then those functions and classes


class Definitions(NamedTuple):
    """The functions and classes of a call that a worker cannot import, with their global variables."""

    pickled: Pickled
    objects: list[Any]  # call and result pickles refer to these by index
    imports: frozenset[str]  # modules that they import at run time
    roots: Sequence[Any]  # those that the call itself names
    own: list[Any]  # the functions and classes of own modules that they refer to
    reaches: dict[tuple[int, ...], Reach]  # a cache, by the id() of the own modules and of what a call adds to own
    initializer: Pickled  # the start of `pickled`, which has the initializer with its arguments and globals


class State(NamedTuple):
    """The process state at submit that the pickles do not contain (state.py)."""

    modules: frozenset[str]  # own modules that the call's pickles refer to
    variables: dict[Place, int]  # fingerprints of the variables that the call may read
    environment: dict[str, int]  # mark_of() each value in os.environ, without those of Executor(variables=)
    argv: tuple[str, ...] | None  # sent only if the call may read it: it may hold secrets
    regional: Regional = ()


class Snapshot(NamedTuple):
    """A call as it was when it was submitted (snapshots.py)."""

    definitions: Definitions
    call: Pickled
    state: State
    new_bytes: int  # size of the pieces that no other snapshot shares
    futures: Sequence[Future[Any]]  # in its arguments; the pickle refers to them by index


class Arguments(NamedTuple):
    """The arguments of a call, in a pickle that can be read without its function."""

    pickled: Pickled
    roots: Sequence[Any]  # the pickle refers to these definitions and futures by index
    futures: Sequence[Future[Any]]


class Pinned(NamedTuple):
    """The main file's globals at the start of a map whose calls are pickled while the program goes on."""

    variables: dict[str, Any]  # a shallow copy
    definitions: dict[int, Any]  # those of the map's function, by id()
    fingerprints: dict[str, int | None]  # of the variables that these use


class Series:
    """A cache of what the calls of one map() share, so that it is pickled once.

    is_steady: no user code runs between the calls, so no array can change.
    """

    def __init__(self, is_steady: bool) -> None:
        self.is_steady = is_steady
        self.runs: Iterator[Run] | None = None  # with collect=, from its first call on
        self.pinned: Pinned | None = None
        self.settings = settings()  # joblib submits from other threads too
        self.definitions: dict[tuple[int, ...], Definitions] = {}  # by the id() of their roots
        self.states: dict[tuple[int, ...], State] = {}  # by the id() of a call's functions and classes
        self.arrays: dict[tuple[int, int], tuple[weakref.ref[Any], Piece]] = {}  # by address and length, with the owner


class Outcome(NamedTuple):
    """Either the value that a call has returned, or its exception."""

    value: Any
    error: BaseException | None
    seconds: float | None  # None: the function was not called
    remote: RemoteValue | None = None  # instead of value


class Report(NamedTuple):
    """The result of a job."""

    outcomes: list[Outcome]  # of the calls that it has started
    cost: float  # seconds that the worker spent outside the calls
    is_over_budget: bool
    size: int  # in bytes
    numpy: str | None  # NumPy version loaded on the worker
    files: FileUse
    variables: dict[Place, int]  # fingerprints of the own modules' variables that the job did not change
    environment: dict[str, int | None]  # see EnvironWatcher.report()
    packages: dict[str, str]  # the versions of the installed packages that the pickles refer to
    outside: list[tuple[str, bool]]  # see Watcher.written_outside()
    writers: list[int] | None  # the places of the calls that wrote the lost files; None if any may have
    missed_before: list[str]  # paths that earlier jobs of the process did not find


class Written(NamedTuple):
    """A file that a call has written, as listed in a result (gathering.py). A folder's name ends with a slash."""

    name: str
    call: int  # its place in the job
    source: str  # this and run: the Run of the call that began this version
    run: int
    version: int  # each process counts from a random 64-bit number; it stays while calls only append
    mode: str  # how that call opened it: watching.REWRITTEN or APPENDED, or "" if Python did not
    sent: str | None  # the SHA-256 of the sent file of this name
    digest: str = ""
    size: int = 0
    is_executable: bool = False
    has_grown: bool = False  # later calls have appended
    target: str = ""  # of a link, which has no contents
    modified_ns: int = 0  # on the worker; 0 for a link, if only its mode has changed, and from 0.4.0
    closed: int = 0  # closed_rights() of its mode


def closed_rights(mode: int) -> int:
    """The rights of the group and of others, each if the mode gives them none. As tar_closed of the C client."""
    return sum(rights for rights in (0o070, 0o007) if not mode & rights)


class Limits(NamedTuple):
    """A job starts no further call once it has reached one of these."""

    seconds: float
    result_bytes: int
    calls_per_process: int | None


class Setup(NamedTuple):
    """What a job of a named map was sent with, for its readers and its rerun. 0.3.0 stored the first three fields."""

    env: str
    packages: str | None  # their id
    variables: tuple[str, ...]  # only the names: the values may be secrets
    submit: str = ""  # the id of the map() or rerun()
    folder: str = ""  # the sender's working directory
    main_file: str = ""
    files: tuple[str, ...] = ()  # as the user named them
    imported: tuple[str, ...] = ()  # the paths of own modules
    aliases: tuple[tuple[str, str], ...] = ()  # examples of Archive.aliases
    has_initializer: bool | None = None
    is_fresh: bool = False
    calls_per_process: int | None = None
    account: str = ""  # sources.account() of the sender
    is_collecting: bool = False
    pool: str | None = None  # if the user has named one
    discards_files: bool = False
    accepts_differences: bool = False
    packed_at: float = 0  # Version.packed_at

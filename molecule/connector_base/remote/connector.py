"""The base class of the connectors for file servers, with their session pool.

Each session serves one caller at a time. As in the `file` connector, paths are relative to the
root, and links to folders are followed only if they stay under it.
"""

import asyncio
import re
import ssl
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Final, Protocol

from molecule.component.config import Config
from molecule.component.contract import CallContext
from molecule.component.spec import Field
from molecule.connector_base.file.connector import (
    SIZE_LIMIT_FIELDS,
    FileInfo,
    FileLocked,
    as_step_error,
    check_name,
    not_a_file_error,
)
from molecule.connector_base.file.leftovers import SweepSchedule
from molecule.connector_base.file.outgoing import Outgoing
from molecule.connector_base.support.pools.logins import paced_login
from molecule.connector_base.support.pools.sessions import SessionPool
from molecule.connector_base.support.pools.settings import SESSIONS_MAX
from molecule.connector_base.support.pools.slots import SlotPool
from molecule.connector_base.support.target_errors import no_answer, refused
from molecule.connector_base.support.unreachable import unreachable
from molecule.expression.expression import data_error
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.support.call_timeouts import transfer_limit

_LOGINS_MAX: Final = 50
_COPY_BYTES_MAX: Final = 1024**4
_COPY_BYTES_DEFAULT: Final = 4 * 1024**3
_LOGIN_TIMEOUT_S: Final = 60
_DOTS_ONLY: Final = re.compile(r"\.[. ]*")

FIELDS: Final[Mapping[str, Field]] = {
    "root": Field.text(
        "Root folder on the server. A relative path starts at the login folder.",
        default=".",
    ),
    **SIZE_LIMIT_FIELDS,
    "copy_bytes_max": Field.integer(
        "Maximum size in bytes of a file that the watch trigger accepts. The trigger "
        "first copies each file to the node's disk.",
        default=_COPY_BYTES_DEFAULT,
        minimum=1,
        maximum=_COPY_BYTES_MAX,
    ),
    "sessions_max": SESSIONS_MAX,
    "pool": Field.integer(
        "Maximum concurrent logins per worker.", default=4, minimum=1, maximum=_LOGINS_MAX
    ),
}


class Session(Protocol):
    """A logged-in session that runs one operation at a time and is discarded after an error.

    Paths are absolute server paths, except that `real_path` accepts a relative root.

    Methods raise `OSError`. `FileNotFoundError`, `PermissionError` and `FileExistsError` mean that
    the server rejected the request. `ConnectionError` means that the outcome is unknown. Only
    `FileLocked` keeps the session in the pool.
    """

    @property
    def is_open(self) -> bool:
        """False once the server is known to have closed the session."""
        ...

    async def real_path(self, folder: str) -> str:
        """Return the absolute path of a folder with links resolved.

        Raises `FileNotFoundError` if the folder does not exist.
        """
        ...

    def list_files(
        self, folder: str, matches: Callable[[str], bool], *, hidden: bool = False
    ) -> AsyncIterator[FileInfo]:
        """Yield the entries directly in `folder` whose name satisfies `matches`.

        Without `hidden`, the server may omit names that start with a dot.
        """
        ...

    async def stat(self, path: str) -> FileInfo | None:
        """Return the metadata of `path` without following links, or None if it is missing."""
        ...

    def read(self, path: str) -> AsyncIterator[bytes]:
        """Yield the content of a file in chunks."""
        ...

    async def write(self, path: str, content: Outgoing) -> None:
        """Write a file, and flush it to disk if the server supports that."""
        ...

    async def rename(
        self, path: str, to: str, *, replaces: bool, before_send: Callable[[], None]
    ) -> None:
        """Rename a file, calling `before_send` immediately before the request."""
        ...

    async def delete(self, path: str, *, before_send: Callable[[], None]) -> None:
        """Delete a file, calling `before_send` immediately before the request."""
        ...

    async def make_folder(self, path: str) -> None:
        """Create one folder, unless it already exists."""
        ...

    def close(self) -> None:
        """Close the session immediately, aborting any operation in progress."""
        ...


@dataclass(slots=True, eq=False)
class Login:
    """A session together with the real path of the connection root on the server."""

    session: Session
    root: str
    folders: dict[str, str] = field(default_factory=dict)
    """A cache of resolved folder paths, cleared before each call."""
    is_broken: bool = False
    """Set by a borrower that has handled a connection error, so that the session is discarded."""

    async def resolve_folder(self, name: str, *, create: bool = False) -> str:
        """Return the real path of a folder under the root; an empty name means the root.

        Raises a data error if the path escapes the root. Raises `FileNotFoundError` if the folder
        is missing and `create` is false.
        """
        if not name:
            return self.root
        _check_remote_name(name)
        if name in self.folders:
            return self.folders[name]
        path = _join(self.root, name)
        try:
            resolved = await self.session.real_path(path)
        except FileNotFoundError:
            if not create:
                raise
            parent, _, last = name.rpartition("/")
            resolved = _join(await self.resolve_folder(parent, create=True), last)
            try:
                await self.session.make_folder(resolved)
            except PermissionError as error:
                message = f"cannot create the folder {name}: {error.strerror}"
                raise PermissionError(error.errno, message) from None
        if not resolved.startswith(_join(self.root, "")):
            raise data_error(f"path: {name} is outside the connection root", field="path")
        self.folders[name] = resolved
        return resolved

    async def resolve_file(self, name: str, *, create: bool = False) -> str:
        """Return the server path of a file, creating missing folders if `create` is true."""
        _check_remote_name(name)
        folder, _, last = name.rpartition("/")
        return _join(await self.resolve_folder(folder, create=create), last)

    async def stat_file(self, name: str) -> FileInfo | None:
        """Return the metadata of a file, or None if it does not exist.

        Raises `StepError` if the path is not a regular file.
        """
        try:
            file = await self.session.stat(await self.resolve_file(name))
        except FileNotFoundError:
            return None
        if file is not None and not file.is_file:
            raise not_a_file_error(name)
        return file


@dataclass(slots=True)
class Fence:
    """Runs the fencing check of one call and records whether it passed.

    Once it has passed, the request may have been sent, so a later failure has an unknown outcome.
    """

    check: Callable[[], None]
    has_passed: bool = False

    def __call__(self) -> None:
        """Run the fencing check, which raises if the call may no longer send anything."""
        self.check()
        self.has_passed = True


class RemoteFiles(ABC):
    """Base class of the clients of file servers, which keeps a pool of sessions."""

    operations_per_session = 1
    """The number of operations on different files that one session can run concurrently."""
    keeps_warm_session = False
    """Whether a session may stay open for a quiet API, because it notices a lost server."""

    def __init__(self, settings: Config, *, host: str = "") -> None:
        self.file_bytes_max = settings.integer("file_bytes_max")
        self.record_bytes_max = settings.integer("record_bytes_max")
        self.copy_bytes_max = settings.integer("copy_bytes_max")
        self.root = settings.text("root")
        self.host = host or settings.text("host")
        self.port = settings.integer("port")
        self.user = settings.text("user")
        self.address = f"{self.host}:{self.port}"
        self.sweeps = SweepSchedule()
        self._rejection: StepError | None = None
        self._logins: SessionPool[Login] = SessionPool(
            SlotPool(settings.integer("pool")),
            lambda login: login.session.close(),
            _is_open if self.keeps_warm_session else None,
        )

    @property
    def pool_size(self) -> int:
        """The number of sessions that this worker may use now."""
        return self._logins.slots.size

    def use_slots(self, slots: SlotPool) -> None:
        """Count this client's calls and sessions towards these slots. The worker calls this."""
        self._logins.use_slots(slots)

    @abstractmethod
    async def open(self) -> None:
        """Load the credentials. The first call connects."""

    @abstractmethod
    async def log_in(self) -> Session:
        """Open a new session.

        Raises `StepError` if the server's identity or the credentials are rejected, and `OSError`
        for other failures.
        """

    async def close(self) -> None:
        """Close the idle sessions."""
        await self._logins.close()

    async def test(self) -> str:
        """Check that the login succeeds and the root exists."""
        try:
            async with self.login() as login:
                return f"logged in; the root is {login.root}"
        except OSError as error:
            raise unreachable(error, self.address) from None

    @asynccontextmanager
    async def login(self) -> AsyncIterator[Login]:
        """Borrow a session for exclusive use. Raises the same errors as `log_in`."""
        known_rejection = self._rejection
        async with self._logins.slots.slot():
            pooled, is_reusable = await self._logins.borrow(), False
            try:
                if pooled.session is not None and not pooled.session.session.is_open:
                    pooled.session.session.close()
                    pooled.session = None
                login = pooled.session = pooled.session or await self._log_in_in_turn(
                    known_rejection
                )
                login.folders.clear()
                yield login
                is_reusable = not login.is_broken
            except FileLocked:
                is_reusable = pooled.session is not None
                raise
            finally:
                self._logins.give_back(pooled, is_reusable=is_reusable)

    @asynccontextmanager
    async def session_for_call(
        self, call: CallContext, name: str
    ) -> AsyncIterator[tuple[Login, Fence]]:
        """Borrow a session for one call, applying its timeout and deadline.

        Any `OSError` raised in the block becomes a `StepError`.
        """
        fence = Fence(call.before_send)
        try:
            async with (
                transfer_limit(call),
                self.login() as login,
            ):
                yield login, fence
        except OSError as error:
            raise _classify_error(error, name, is_sent=fence.has_passed) from None

    async def _log_in_in_turn(self, known_rejection: StepError | None) -> Login:
        async with paced_login(self.address), asyncio.timeout(_LOGIN_TIMEOUT_S):
            # The callers that waited during a rejection must not lock the account by trying too.
            if self._rejection is not None and self._rejection is not known_rejection:
                raise self._rejection.with_traceback(None)
            try:
                return await self._log_in_and_find_root()
            except StepError as error:
                if error.is_login_rejected:
                    self._rejection = error
                raise

    async def _log_in_and_find_root(self) -> Login:
        session = await self.log_in()
        try:
            root = await session.real_path(self.root)
        except BaseException as error:
            session.close()
            if isinstance(error, FileNotFoundError):
                message = f"the connection root {self.root} does not exist on the server"
                raise refused(message, "not_found") from None
            if isinstance(error, PermissionError | NotADirectoryError):
                raise as_step_error(error, f"the connection root {self.root}") from None
            raise
        return Login(session, root)


async def _is_open(login: Login) -> bool:
    return login.session.is_open


def is_safe_name(name: str) -> bool:
    """Return False for names that some servers would misinterpret."""
    # A line break starts a new FTP command. Windows servers treat `\\` as `/` and `.. ` as `..`.
    escapes = any(_DOTS_ONLY.fullmatch(part) for part in name.replace("\\", "/").split("/"))
    return not escapes and not {"\r", "\n"} & set(name)


def _check_remote_name(name: str) -> None:
    check_name(name)
    if not is_safe_name(name):
        raise data_error(f"path: {name[:120]!r} is not a valid path on a server", field="path")


def _join(folder: str, name: str) -> str:
    return f"{folder.rstrip('/')}/{name}"


def _classify_error(error: OSError, name: str, *, is_sent: bool) -> StepError:
    if isinstance(error, FileLocked):
        return refused(f"{name}: {error.strerror}", "locked", ErrorClass.TRANSIENT_DEFINITE)
    # A TLS error, such as plain text from a crashing server, says nothing about the file.
    if not isinstance(error, ConnectionError | TimeoutError | ssl.SSLError):
        return as_step_error(error, name)
    code = "timed_out" if isinstance(error, TimeoutError) else "unreachable"
    return no_answer(f"{name}: {describe_lost_request(error)}", code, sent=is_sent)


def describe_lost_request(error: OSError) -> str:
    """Return why a request got no response. The libraries raise some errors without a message."""
    fallback = "timed out" if isinstance(error, TimeoutError) else "connection lost"
    return error.strerror or str(error) or fallback

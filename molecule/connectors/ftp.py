"""The `ftp` connector: a folder on an FTP server. It shares its operations with `sftp`.

Servers that support `MLST` report exact file metadata. For other servers, the size and time of each
file are requested separately, because their listings are not machine-readable.
"""

import asyncio
import datetime as dt
import errno
import re
import ssl
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager
from typing import TYPE_CHECKING, Any, Final

from molecule.component.config import Config
from molecule.component.registry import connector
from molecule.component.spec import ConnectorSpec, Example, Field
from molecule.connectors import any_names, trust
from molecule.connectors.file import FileFacts
from molecule.connectors.ftp_lists import entries
from molecule.connectors.remote_files import FIELDS, RemoteFiles, Session
from molecule.connectors.target_errors import missing_library, not_open, refused
from molecule.model.errors import InvalidConfig

if TYPE_CHECKING:
    from aioftp import Client

_CHUNK_BYTES: Final = 256 * 1024
_PORT_MAX: Final = 65_535
_PORT: Final = 21
_TIME: Final = "%Y%m%d%H%M%S"
_TIME_LENGTH: Final = 14
_UNKNOWN: Final = ("500", "501", "502", "504")
_NO_ROOM: Final = ("452", "552")
_PLAIN: Final = ("WRONG_VERSION_NUMBER", "BAD_RECORD_TYPE", "RECORD_LAYER_FAILURE")
"""The errors that OpenSSL versions report when they receive plain text instead of TLS."""
_FULL: Final = re.compile("maximum|too many", re.IGNORECASE)
"""Some servers report "too many logins" with the same code as a wrong password."""


@connector(
    "ftp",
    ConnectorSpec(
        summary="A folder on an FTP server, using TLS by default.",
        fields={
            "host": Field.text("Host name or IP address of the server."),
            "port": Field.integer(
                "Port of the server.", default=_PORT, minimum=1, maximum=_PORT_MAX
            ),
            "user": Field.text("User name to log in with."),
            "password": Field.credential("Password to log in with."),
            **trust.FIELDS,
            **FIELDS,
        },
        libraries=("aioftp",),
        addresses=("host", "port", "user", "password", "ca", "root"),
        example=Example(
            config="""
                host: files.example.com
                user: flights
                password: env:FLIGHTS_PASSWORD
                root: /upload
            """
        ),
    ),
)
class Ftp(RemoteFiles):
    """The client of an `ftp` connection."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        super().__init__(settings)
        self._reference = settings.optional_text("password")
        self._has_tls = settings.text("tls") != "off"
        self._ca = settings.optional_text("ca")
        self._credential = credential
        self._password: str | None = None
        self._trust: ssl.SSLContext | None = None
        if self._reference is None:
            raise InvalidConfig("password: required; set it on the connection in the environment")

    async def open(self) -> None:
        """Load the CA certificates and the password. The first call connects."""
        try:
            import aioftp  # noqa: F401
        except ImportError:
            raise missing_library("ftp", "aioftp") from None
        if self._has_tls:
            self._trust = await asyncio.to_thread(trust.context_of, self._ca)
        self._password = self._credential(self._reference or "")

    async def log_in(self) -> Session:
        """Connect, start TLS and log in."""
        import aioftp

        if self._password is None:
            raise not_open()
        where = self.address
        client = aioftp.Client(encoding=any_names.ENCODING)
        try:
            await client.connect(self.host, self.port)
            if self._trust is not None:
                await _encrypt(client, self._trust, self.host, where)
            await client.login(self.user, self._password)
            await client.command("OPTS UTF8 ON", ("2xx", "5xx"))
            # Some servers report sizes only in binary mode.
            await client.command("TYPE I", "200")
            code, _ = await client.command("MLST", ("2xx", "5xx"))
            return _Session(client, self.host, tells_facts=code.matches("2xx"))
        except BaseException as error:
            client.close()
            # A crashing server may send plain text, which is not a certificate problem.
            if isinstance(error, ssl.SSLError) and error.reason not in _PLAIN:
                raise refused(f"{where}: TLS: {error}", "certificate") from None
            if isinstance(error, aioftp.StatusCodeError):
                told = " ".join(error.info)
                raise self._answered(str(error.received_codes[-1]), told, where) from None
            if isinstance(error, OSError) and not isinstance(error, TimeoutError):
                told = f"{where}: {error or type(error).__name__}"
                raise ConnectionError(errno.ECONNABORTED, told) from error
            raise

    def _answered(self, code: str, told: str, where: str) -> Exception:
        if code == "530" and not _FULL.search(told):
            return refused(f"{where} rejected the credentials of {self.user}", "credential")
        return ConnectionError(errno.ECONNABORTED, f"{where} responded with {code}")


class _Session:
    """The FTP implementation of `Session`."""

    def __init__(self, client: "Client", host: str, *, tells_facts: bool) -> None:
        self._client = client
        self._host = host
        self._tells_facts = tells_facts

    @property
    def is_open(self) -> bool:
        return not self._client.stream.reader.at_eof()

    async def real(self, folder: str) -> str:
        # Servers resolve links on CWD and then report the real path.
        with _sorted(missing=True):
            await self._client.command(f"CWD {folder}", "2xx")
            return str(await self._client.get_current_directory())

    async def files(self, folder: str, matches: Callable[[str], bool]) -> AsyncIterator[FileFacts]:
        with _sorted():
            await self._client.command(f"CWD {folder}", "2xx")
            lines = await self._listed("MLSD" if self._tells_facts else "LIST")
        if self._tells_facts:
            for line in filter(str.strip, lines):
                path, facts = self._client.parse_mlsx_line(line)
                if matches(path.name):
                    yield _facts(path.name, facts)
            return
        for name, is_file in entries(lines):
            if is_file and matches(name):
                exact = await self._asked(f"{folder.rstrip('/')}/{name}")
                if exact is not None:
                    yield exact

    async def _listed(self, command: str) -> list[str]:
        async with self._data(command) as (reader, _):
            return [line.decode(any_names.ENCODING) async for line in reader]

    async def look(self, path: str) -> FileFacts | None:
        if not self._tells_facts:
            return await self._asked(path)
        try:
            with _sorted(missing=True):
                _, lines = await self._client.command(f"MLST {path}", "2xx")
        except FileNotFoundError:
            return None
        name, facts = self._client.parse_mlsx_line(lines[1].lstrip())
        return _facts(name.name, facts)

    async def _asked(self, path: str) -> FileFacts | None:
        name = path.rpartition("/")[2]
        try:
            with _sorted(missing=True):
                _, size = await self._client.command(f"SIZE {path}", "213")
                _, time = await self._client.command(f"MDTM {path}", "213")
        except FileNotFoundError:
            return FileFacts(name, 0, 0, is_file=False) if await self._is_folder(path) else None
        return FileFacts(name, int(size[-1]), _ns(time[-1].strip()))

    async def _is_folder(self, path: str) -> bool:
        with _sorted():
            code, _ = await self._client.command(f"CWD {path}", ("2xx", "550"))
        return bool(code.matches("2xx"))

    async def _check_plain(self, path: str) -> None:
        """Raise `PermissionError` unless a listing shows that `path` is a regular file.

        A link could point outside the root, and only listings reveal links.
        """
        folder, _, name = path.rpartition("/")
        await self._client.command(f"CWD {folder or '/'}", "2xx")
        for command in (f"LIST {name}*", "LIST"):  # Not all servers accept patterns.
            found = dict(entries(await self._listed(command)))
            if found.get(name):
                return
            if name in found:
                raise PermissionError(errno.EACCES, "not a regular file (it may be a link)")
        raise PermissionError(
            errno.EACCES, "the server does not list this file, so it could be a link"
        )

    async def read(self, path: str) -> AsyncIterator[bytes]:
        with _sorted():
            if not self._tells_facts:
                await self._check_plain(path)
            size, taken = await self._size(path), 0
            async with self._data(f"RETR {path}") as (reader, _):
                while chunk := await reader.read(_CHUNK_BYTES):
                    taken += len(chunk)
                    yield chunk
            if size is not None and taken < size:
                raise _cut_off(taken, size)

    async def write(self, path: str, content: bytes) -> None:
        with _sorted():
            async with self._data(f"STOR {path}") as (_, writer):
                for begin in range(0, len(content), _CHUNK_BYTES):
                    writer.write(content[begin : begin + _CHUNK_BYTES])
                    await writer.drain()
            size = await self._size(path)
            if size is not None and size != len(content):
                raise _cut_off(size, len(content))

    async def _size(self, path: str) -> int | None:
        """Return the size of a file, or None if the server does not report it."""
        code, told = await self._client.command(f"SIZE {path}", ("213", "5xx"))
        return int(told[-1]) if code.matches("213") else None

    async def rename(
        self, path: str, to: str, *, replaces: bool, before_send: Callable[[], None]
    ) -> None:
        # FTP does not specify what happens to an existing target. Most servers replace it, and
        # callers that do not want this have already checked. For the other servers, delete the
        # target first.
        with _sorted():
            await self._client.command(f"RNFR {path}", "350")
            before_send()
            code, _ = await self._client.command(
                f"RNTO {to}", ("2xx", "5xx") if replaces else "2xx"
            )
            if not code.matches("2xx"):
                await self._client.command(f"DELE {to}", "2xx")
                await self._client.command(f"RNFR {path}", "350")
                await self._client.command(f"RNTO {to}", "2xx")

    async def delete(self, path: str, *, before_send: Callable[[], None]) -> None:
        with _sorted():
            before_send()
            await self._client.command(f"DELE {path}", "2xx")

    async def make_folder(self, path: str) -> None:
        with _sorted():
            code, _ = await self._client.command(f"MKD {path}", ("2xx", "5xx"))
            if not code.matches("2xx") and not await self._is_folder(path):
                raise PermissionError(errno.EACCES, "the server refused to create the folder")

    def close(self) -> None:
        self._client.close()

    @asynccontextmanager
    async def _data(
        self, command: str
    ) -> AsyncIterator[tuple[asyncio.StreamReader, asyncio.StreamWriter]]:
        """Run `command` over a data connection, then wait for the server's confirmation.

        aioftp starts TLS before it sends the command, but servers wait for the command first.
        """
        reader, writer = await asyncio.open_connection(self._host, await self._data_port())
        try:
            await self._client.command(command, "1xx")
            known = self._client.stream.writer.get_extra_info("ssl_object")
            if known is not None:
                _check_silent(reader)
                await writer.start_tls(_Resumed.of(known), server_hostname=self._host)
            yield reader, writer
        finally:
            writer.close()
        await self._client.command(None, "2xx")

    async def _data_port(self) -> int:
        code, lines = await self._client.command("EPSV", ("229", "50x"))
        if code.matches("229"):
            return int(self._client.parse_epsv_response(lines[-1])[1])
        _, lines = await self._client.command("PASV", "227")
        return int(self._client.parse_pasv_response(lines[-1])[1])


def _cut_off(there: int, size: int) -> OSError:
    """Return the error for a truncated transfer.

    FTP marks the end of a file only by closing the connection, which can also happen early.
    """
    told = f"incomplete transfer: {there} of {size} bytes arrived"
    return ConnectionResetError(errno.ECONNRESET, told)


async def _encrypt(client: "Client", trust: ssl.SSLContext, host: str, where: str) -> None:
    """Start TLS like aioftp does, but reject responses injected before the handshake."""
    code, _ = await client.command("AUTH TLS", ("234", *_UNKNOWN))
    if code in _UNKNOWN:
        raise refused(
            f"{where} does not support TLS; set `tls: off` to connect without encryption",
            "certificate",
        )
    _check_silent(client.stream.reader)
    await client.stream.start_tls(trust, host)
    await client.command("PBSZ 0", "200")
    await client.command("PROT P", "200")


def _check_silent(reader: asyncio.StreamReader) -> None:
    """Raise `ConnectionError` if the reader has buffered data before the TLS handshake.

    The reader would return those bytes as if they had been encrypted. No server sends any, but a
    man in the middle could.
    """
    if reader._buffer:  # type: ignore[attr-defined]  # noqa: SLF001 - nothing else tells it
        told = "received unexpected data before the TLS handshake"
        raise ConnectionResetError(errno.ECONNRESET, told)


class _Resumed(ssl.SSLContext):
    """Resumes the control connection's TLS session, as many servers require for data."""

    known: "ssl.SSLObject"

    @classmethod
    def of(cls, known: "ssl.SSLObject") -> "_Resumed":
        """Return a context that resumes the TLS session of `control_tls`."""
        made = cls(ssl.PROTOCOL_TLS_CLIENT)
        made.known = known
        return made

    def wrap_bio(
        self,
        incoming: ssl.MemoryBIO,
        outgoing: ssl.MemoryBIO,
        server_side: bool = False,  # noqa: FBT001, FBT002 - as the library has it
        server_hostname: str | bytes | None = None,
        session: ssl.SSLSession | None = None,
    ) -> ssl.SSLObject:
        """Delegate to the control connection's context, which verifies the certificate."""
        return self.known.context.wrap_bio(
            incoming, outgoing, server_side, server_hostname, session or self.known.session
        )


def _facts(name: str, facts: Mapping[str, Any]) -> FileFacts:
    modified = _ns(facts["modify"]) if "modify" in facts else 0
    return FileFacts(name, int(facts.get("size", 0)), modified, facts.get("type") == "file")


def _ns(text: str) -> int:
    """Convert a UTC time such as `20261223161027` or `20261223161027.5` to nanoseconds."""
    whole, _, part = text.partition(".")
    found = dt.datetime.strptime(whole[:_TIME_LENGTH], _TIME).replace(tzinfo=dt.UTC)
    return int(found.timestamp()) * 10**9 + int(part.ljust(9, "0")[:9] or 0)


@contextmanager
def _sorted(*, missing: bool = False) -> Iterator[None]:
    """Convert aioftp errors to `OSError`s. With `missing`, code 550 means "not found"."""
    import aioftp

    try:
        yield
    except aioftp.StatusCodeError as error:
        code = str(error.received_codes[-1])
        told = any_names.shown(f"the server responded with {code}{' '.join(error.info)}")
        if code in _NO_ROOM:
            raise OSError(errno.ENOSPC, told) from None
        if code == "421":
            raise ConnectionResetError(errno.ECONNRESET, told) from None
        if missing and code == "550":
            raise FileNotFoundError(errno.ENOENT, told) from None
        if code.startswith("5"):
            raise PermissionError(errno.EACCES, told) from None
        raise OSError(errno.EIO, told) from None

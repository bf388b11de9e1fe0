"""The `ftp` connector: a folder on an FTP server. It shares its operations with `sftp`.

Servers that support `MLST` report exact file metadata. For other servers, the size and time of each
file are requested separately, because their listings are not machine-readable.
"""

import asyncio
import datetime as dt
import errno
import re
import ssl
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager, suppress
from typing import TYPE_CHECKING, Any, Final

from molecule.component.config import Config
from molecule.component.network import Network
from molecule.component.registry import connector
from molecule.component.spec import ConnectorSpec, Example, Field
from molecule.connector_base.file.connector import FileInfo
from molecule.connector_base.file.outgoing import Outgoing
from molecule.connector_base.remote.connector import FIELDS, RemoteFiles, Session
from molecule.connector_base.support import lenient_utf8, tls
from molecule.connector_base.support.outbound_guard import guard_of
from molecule.connector_base.support.target_errors import missing_library, not_open, refused
from molecule.connector_base.support.tcp_keepalive import enable_keepalive
from molecule.connectors.remote.ftp_listing import parse_listing
from molecule.model import error_text
from molecule.model.errors import InvalidConfig
from molecule.model.runtime.failures.failure_causes import PLAIN_TEXT_REASONS

if TYPE_CHECKING:
    from aioftp import Client

_CHUNK_BYTES: Final = 256 * 1024
_REASON_WAIT_S: Final = 2
_PORT_MAX: Final = 65_535
_PORT: Final = 21
_TIME_FORMAT: Final = "%Y%m%d%H%M%S"
_TIME_LENGTH: Final = 14
_UNSUPPORTED_CODES: Final = ("500", "501", "502", "504")
_NO_SPACE_CODES: Final = ("452", "552")
_TOO_MANY_LOGINS: Final = re.compile("maximum|too many", re.IGNORECASE)
"""Some servers report "too many logins" with the same code as a wrong password."""


@connector(
    "ftp",
    ConnectorSpec(
        title="FTP server",
        category="files",
        icon="server",
        search_terms=("ftps",),
        summary="A folder on an FTP server, using TLS by default.",
        fields={
            "host": Field.text("Host name or IP address of the server."),
            "port": Field.integer(
                "Port of the server.", default=_PORT, minimum=1, maximum=_PORT_MAX
            ),
            "user": Field.text("User name to log in with."),
            "password": Field.credential("Password to log in with."),
            **tls.FIELDS,
            **FIELDS,
        },
        libraries=("aioftp",),
        addresses=("host", "port", "user", "password", "ca", "root"),
        is_shared=True,
        network=Network(
            host_and_port=("host", "port"),
            store=("host", "user", "root"),
            store_has_folders=True,
            discovers=lambda _: ["the server's passive data ports"],
            negotiated_tls={"": "ftp"},
            counts_only_content=True,
        ),
        maturity="real",
        example=Example(
            config="""
                host: files.example.com
                user: flights
                password: env:FLIGHTS_PASSWORD
                root: /upload
            """
        ),
        extra="ftp",
    ),
)
class Ftp(RemoteFiles):
    """The client of an `ftp` connection."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        super().__init__(settings)
        self._password_reference = settings.optional_text("password")
        self._has_tls = settings.text("tls") != "off"
        self._ca = settings.optional_text("ca")
        self._credential = credential
        self._password: str | None = None
        self._tls_context: ssl.SSLContext | None = None
        if self._password_reference is None:
            raise InvalidConfig("password: required; set it on the connection in the environment")

    async def open(self) -> None:
        """Load the CA certificates and the password. The first call connects."""
        try:
            import aioftp  # noqa: F401
        except ImportError:
            raise missing_library("ftp", "aioftp") from None
        if self._has_tls:
            self._tls_context = await asyncio.to_thread(tls.create_context, self._ca)
        self._password = self._credential(self._password_reference or "")

    async def log_in(self) -> Session:
        """Connect, start TLS and log in."""
        import aioftp

        if self._password is None:
            raise not_open()
        address = self.address
        client = aioftp.Client(encoding=lenient_utf8.ENCODING)
        try:
            await guard_of(self._credential).connect(
                self.host, lambda at: client.connect(at, self.port), port=self.port
            )
            enable_keepalive(client.stream.writer)
            if self._tls_context is not None:
                await _start_tls(client, self._tls_context, self.host, address)
            await client.login(self.user, self._password)
            await client.command("OPTS UTF8 ON", ("2xx", "5xx"))
            # Some servers report sizes only in binary mode.
            await client.command("TYPE I", "200")
            code, _ = await client.command("MLST", ("2xx", "5xx"))
            return _FtpSession(client, self.host, supports_mlst=code.matches("2xx"))
        except BaseException as error:
            client.close()
            # A crashing server may send plain text, which is not a certificate problem.
            if isinstance(error, ssl.SSLError) and error.reason not in PLAIN_TEXT_REASONS:
                raise refused(
                    f"{address}: TLS: {error_text.describe(error)}", "certificate"
                ) from None
            if isinstance(error, aioftp.StatusCodeError):
                message = " ".join(error.info)
                raise self._login_error(str(error.received_codes[-1]), message, address) from None
            if isinstance(error, OSError) and not isinstance(error, TimeoutError):
                message = error_text.describe_at(address, error)
                raise ConnectionError(errno.ECONNABORTED, message) from error
            raise

    def _login_error(self, code: str, message: str, address: str) -> Exception:
        if code == "530" and not _TOO_MANY_LOGINS.search(message):
            return refused(f"{address} rejected the credentials of {self.user}", "credential")
        return ConnectionError(errno.ECONNABORTED, f"{address} responded with {code}")


class _FtpSession:
    """The FTP implementation of `Session`."""

    def __init__(self, client: "Client", host: str, *, supports_mlst: bool) -> None:
        self._client = client
        self._host = host
        self._supports_mlst = supports_mlst

    @property
    def is_open(self) -> bool:
        return not self._client.stream.reader.at_eof()

    async def real_path(self, folder: str) -> str:
        # Servers resolve links on CWD and then report the real path.
        with _translate_errors(missing=True):
            await self._client.command(f"CWD {folder}", "2xx")
            return str(await self._client.get_current_directory())

    async def list_files(
        self, folder: str, matches: Callable[[str], bool], *, hidden: bool = False
    ) -> AsyncIterator[FileInfo]:
        with _translate_errors():
            await self._client.command(f"CWD {folder}", "2xx")
        lines: list[str] = []
        if hidden and not self._supports_mlst:
            # The option is common but not standard. Other servers refuse it or list nothing.
            with suppress(PermissionError), _translate_errors():
                lines = await self._list_lines("LIST -a")
        with _translate_errors():
            lines = lines or await self._list_lines("MLSD" if self._supports_mlst else "LIST")
        if self._supports_mlst:
            for line in filter(str.strip, lines):
                path, facts = self._client.parse_mlsx_line(line)
                if matches(path.name):
                    yield _to_file_info(path.name, facts)
            return
        for name, is_file in parse_listing(lines):
            if is_file and matches(name):
                exact = await self._stat_without_mlst(f"{folder.rstrip('/')}/{name}")
                if exact is not None:
                    yield exact

    async def _list_lines(self, command: str) -> list[str]:
        async with self._data_connection(command) as (reader, _):
            return [line.decode(lenient_utf8.ENCODING) async for line in reader]

    async def stat(self, path: str) -> FileInfo | None:
        if not self._supports_mlst:
            return await self._stat_without_mlst(path)
        try:
            with _translate_errors(missing=True):
                _, lines = await self._client.command(f"MLST {path}", "2xx")
        except FileNotFoundError:
            return None
        name, facts = self._client.parse_mlsx_line(lines[1].lstrip())
        return _to_file_info(name.name, facts)

    async def _stat_without_mlst(self, path: str) -> FileInfo | None:
        name = path.rpartition("/")[2]
        try:
            with _translate_errors(missing=True):
                _, size = await self._client.command(f"SIZE {path}", "213")
                _, time = await self._client.command(f"MDTM {path}", "213")
        except FileNotFoundError:
            return FileInfo(name, 0, 0, is_file=False) if await self._is_folder(path) else None
        return FileInfo(name, int(size[-1]), _parse_time_ns(time[-1].strip()))

    async def _is_folder(self, path: str) -> bool:
        with _translate_errors():
            code, _ = await self._client.command(f"CWD {path}", ("2xx", "550"))
        return bool(code.matches("2xx"))

    async def _check_regular_file(self, path: str) -> None:
        """Raise `PermissionError` unless a listing shows that `path` is a regular file.

        A link could point outside the root, and only listings reveal links.
        """
        folder, _, name = path.rpartition("/")
        await self._client.command(f"CWD {folder or '/'}", "2xx")
        for command in (f"LIST {name}*", "LIST"):  # Not all servers accept patterns.
            listing = dict(parse_listing(await self._list_lines(command)))
            if listing.get(name):
                return
            if name in listing:
                raise PermissionError(errno.EACCES, "not a regular file (it may be a link)")
        raise PermissionError(
            errno.EACCES, "the server does not list this file, so it could be a link"
        )

    async def read(self, path: str) -> AsyncIterator[bytes]:
        with _translate_errors():
            if not self._supports_mlst:
                await self._check_regular_file(path)
            size, received = await self._size(path), 0
            async with self._data_connection(f"RETR {path}") as (reader, _):
                while chunk := await reader.read(_CHUNK_BYTES):
                    received += len(chunk)
                    yield chunk
            if size is not None and received < size:
                raise _truncated_error(received, size)

    async def write(self, path: str, content: Outgoing) -> None:
        with _translate_errors():
            async with self._data_connection(f"STOR {path}") as (_, writer):
                async for piece in content.pieces(_CHUNK_BYTES):
                    writer.write(piece)
                    await writer.drain()
            size = await self._size(path)
            if size is not None and size != content.size_bytes:
                raise _truncated_error(size, content.size_bytes)

    async def _size(self, path: str) -> int | None:
        """Return the size of a file, or None if the server does not report it."""
        code, lines = await self._client.command(f"SIZE {path}", ("213", "5xx"))
        return int(lines[-1]) if code.matches("213") else None

    async def rename(
        self, path: str, to: str, *, replaces: bool, before_send: Callable[[], None]
    ) -> None:
        # FTP does not specify what happens to an existing target. Most servers replace it, and
        # callers that do not want this have already checked. For the other servers, delete the
        # target first.
        with _translate_errors():
            await self._client.command(f"RNFR {path}", "350")
            before_send()
            code, reason = await self._client.command(
                f"RNTO {to}", ("2xx", "5xx") if replaces else "2xx"
            )
            if not code.matches("2xx"):
                if code in _NO_SPACE_CODES or await self.stat(to) is None:
                    raise _response_error(code, reason)
                await self._client.command(f"DELE {to}", "2xx")
                await self._client.command(f"RNFR {path}", "350")
                await self._client.command(f"RNTO {to}", "2xx")

    async def delete(self, path: str, *, before_send: Callable[[], None]) -> None:
        with _translate_errors():
            before_send()
            await self._client.command(f"DELE {path}", "2xx")

    async def make_folder(self, path: str) -> None:
        with _translate_errors():
            code, _ = await self._client.command(f"MKD {path}", ("2xx", "5xx"))
            if not code.matches("2xx") and not await self._is_folder(path):
                raise PermissionError(errno.EACCES, "the server refused to create the folder")

    def close(self) -> None:
        self._client.close()

    @asynccontextmanager
    async def _data_connection(
        self, command: str
    ) -> AsyncIterator[tuple[asyncio.StreamReader, asyncio.StreamWriter]]:
        """Run `command` over a data connection, then wait for the server's confirmation.

        aioftp starts TLS before it sends the command, but servers wait for the command first.
        """
        server = self._client.server_host  # The checked address, under an outbound allow list.
        reader, writer = await asyncio.open_connection(server, await self._data_port())
        enable_keepalive(writer)
        try:
            await self._client.command(command, "1xx")
            control_tls = self._client.stream.writer.get_extra_info("ssl_object")
            if control_tls is not None:
                _check_nothing_buffered(reader)
                await writer.start_tls(
                    _ResumingContext.resuming(control_tls), server_hostname=self._host
                )
            try:
                yield reader, writer
            except ConnectionError:
                # A server that refuses a transfer midway gives its reason in a response.
                with suppress(OSError):
                    async with asyncio.timeout(_REASON_WAIT_S):
                        await self._client.command(None, ("2xx", "42x"))
                raise
        except GeneratorExit:
            writer.transport.abort()  # A server that is still sending ignores a TLS shutdown.
            raise
        finally:
            writer.close()
        await self._client.command(None, "2xx")

    async def _data_port(self) -> int:
        code, lines = await self._client.command("EPSV", ("229", "50x"))
        if code.matches("229"):
            return int(self._client.parse_epsv_response(lines[-1])[1])
        _, lines = await self._client.command("PASV", "227")
        return int(self._client.parse_pasv_response(lines[-1])[1])


def _truncated_error(transferred: int, size: int) -> OSError:
    """Return the error for a truncated transfer.

    FTP marks the end of a file only by closing the connection, which can also happen early.
    """
    message = f"incomplete transfer: {transferred} of {size} bytes arrived"
    return ConnectionResetError(errno.ECONNRESET, message)


async def _start_tls(
    client: "Client", tls_context: ssl.SSLContext, host: str, address: str
) -> None:
    """Start TLS like aioftp does, but reject responses injected before the handshake."""
    code, _ = await client.command("AUTH TLS", ("234", *_UNSUPPORTED_CODES))
    if code in _UNSUPPORTED_CODES:
        raise refused(
            f"{address} does not support TLS; set `tls: off` to connect without encryption",
            "certificate",
        )
    _check_nothing_buffered(client.stream.reader)
    await client.stream.start_tls(tls_context, host)
    await client.command("PBSZ 0", "200")
    await client.command("PROT P", "200")


def _check_nothing_buffered(reader: asyncio.StreamReader) -> None:
    """Raise `ConnectionError` if the reader has buffered data before the TLS handshake.

    The reader would return those bytes as if they had been encrypted. No server sends any, but a
    man in the middle could.
    """
    if reader._buffer:  # type: ignore[attr-defined]  # noqa: SLF001 - there is no public API for this
        message = "received unexpected data before the TLS handshake"
        raise ConnectionResetError(errno.ECONNRESET, message)


class _ResumingContext(ssl.SSLContext):
    """Resumes the control connection's TLS session, as many servers require for data."""

    control_tls: "ssl.SSLObject"

    @classmethod
    def resuming(cls, control_tls: "ssl.SSLObject") -> "_ResumingContext":
        """Return a context that resumes the TLS session of `control_tls`."""
        context = cls(ssl.PROTOCOL_TLS_CLIENT)
        context.control_tls = control_tls
        return context

    def wrap_bio(
        self,
        incoming: ssl.MemoryBIO,
        outgoing: ssl.MemoryBIO,
        server_side: bool = False,  # noqa: FBT001, FBT002 - the library's signature
        server_hostname: str | bytes | None = None,
        session: ssl.SSLSession | None = None,
    ) -> ssl.SSLObject:
        """Delegate to the control connection's context, which verifies the certificate."""
        return self.control_tls.context.wrap_bio(
            incoming, outgoing, server_side, server_hostname, session or self.control_tls.session
        )


def _to_file_info(name: str, facts: Mapping[str, Any]) -> FileInfo:
    modified = _parse_time_ns(facts["modify"]) if "modify" in facts else 0
    return FileInfo(name, int(facts.get("size", 0)), modified, facts.get("type") == "file")


def _parse_time_ns(text: str) -> int:
    """Convert a UTC time such as `20261223161027` or `20261223161027.5` to nanoseconds."""
    whole, _, fraction = text.partition(".")
    instant = dt.datetime.strptime(whole[:_TIME_LENGTH], _TIME_FORMAT).replace(tzinfo=dt.UTC)
    return int(instant.timestamp()) * 10**9 + int(fraction.ljust(9, "0")[:9] or 0)


@contextmanager
def _translate_errors(*, missing: bool = False) -> Iterator[None]:
    """Convert aioftp errors to `OSError`s. With `missing`, code 550 means "not found"."""
    import aioftp

    try:
        yield
    except aioftp.StatusCodeError as error:
        raise _response_error(str(error.received_codes[-1]), error.info, missing=missing) from None


def _response_error(code: str, lines: Iterable[str], *, missing: bool = False) -> OSError:
    message = lenient_utf8.escape_invalid_bytes(
        f"the server responded with {code}{' '.join(lines)}"
    )
    if code in _NO_SPACE_CODES:
        return OSError(errno.ENOSPC, message)
    if code == "421":
        return ConnectionResetError(errno.ECONNRESET, message)
    if missing and code == "550":
        return FileNotFoundError(errno.ENOENT, message)
    if code.startswith("5"):
        return PermissionError(errno.EACCES, message)
    return OSError(errno.EIO, message)

"""The `sftp` connector: a folder on an SSH server. It shares its operations with `ftp`.

The server's host key is always verified against `known_hosts`. This check cannot be disabled.
"""

import asyncio
import errno
import stat
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import aclosing, contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from molecule.component.config import Config
from molecule.component.network import Network
from molecule.component.registry import connector
from molecule.component.spec import ConnectorSpec, Example, Field
from molecule.connector_base.file.connector import FileInfo
from molecule.connector_base.file.outgoing import Outgoing
from molecule.connector_base.remote.connector import FIELDS, RemoteFiles, Session
from molecule.connector_base.support.node_files import NODE
from molecule.connector_base.support.outbound_guard import guard_of
from molecule.connector_base.support.target_errors import missing_library, not_open, refused
from molecule.connector_base.support.tcp_keepalive import enable_keepalive
from molecule.connectors.remote.sftp_transfers import closing_file, download, upload
from molecule.model import error_text
from molecule.model.errors import InvalidConfig
from molecule.model.settings.outbound_list import Destination

if TYPE_CHECKING:
    from asyncssh import SFTPAttrs, SFTPClient, SFTPClientFile, SSHClientConnection

_PORT_MAX: Final = 65_535
_PORT: Final = 22
_KEEPALIVE_S: Final = 15
_AUTH_FAILURE_TEXT: Final = "authentication fail"
"""Text that identifies a disconnect as a failed login. A server disconnects like this if the client
tries more login methods than it allows attempts.
"""


def _known_hosts_file(settings: Config) -> list[Destination]:
    known_hosts = settings.optional_text("known_hosts") or ""
    return [Destination("file", known_hosts)] if known_hosts.startswith("/") else []


@connector(
    "sftp",
    ConnectorSpec(
        title="SFTP server",
        category="files",
        icon="server",
        search_terms=("ssh",),
        summary="A folder on an SFTP server.",
        fields={
            "host": Field.text("Host name or IP address of the server."),
            "port": Field.integer(
                "Port of the server.", default=_PORT, minimum=1, maximum=_PORT_MAX
            ),
            "user": Field.text("User name to log in with."),
            "password": Field.credential("Password to log in with. Set either this or `key`."),
            "key": Field.credential(
                "Private key without a passphrase. Set either this or `password`."
            ),
            "known_hosts": Field.text(
                "Trusted host keys: the output of `ssh-keyscan`, or the absolute path of "
                "a file that contains that output."
            ),
            **FIELDS,
        },
        libraries=("asyncssh",),
        addresses=(
            "host",
            "port",
            "user",
            "password",
            "key",
            "known_hosts",
            "root",
        ),
        is_shared=True,
        network=Network(
            host_and_port=("host", "port"),
            find=_known_hosts_file,
            store=("host", "user", "root"),
            store_has_folders=True,
            counts_only_content=True,
        ),
        maturity="real",
        example=Example(
            config="""
                host: files.example.com
                user: flights
                key: file:/etc/molecule/flights.key
                known_hosts: files.example.com ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHzD
                root: /upload
            """
        ),
    ),
)
class Sftp(RemoteFiles):
    """The client of an `sftp` connection."""

    operations_per_session = 16
    keeps_warm_session = True

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        super().__init__(settings)
        self._known_hosts = settings.text("known_hosts")
        self._references = {
            name: reference
            for name in ("password", "key")
            if (reference := settings.optional_text(name))
        }
        self._credential = credential
        self._options: dict[str, Any] = {}
        if ("password" in self._references) == ("key" in self._references):
            raise InvalidConfig(
                "set exactly one of password and key on the connection in the environment"
            )
        if not self._known_hosts.strip():
            raise InvalidConfig(
                "known_hosts: must not be empty; use the output of `ssh-keyscan HOST`"
            )

    async def open(self) -> None:
        """Load the host keys and credentials. The first call connects."""
        try:
            import asyncssh
        except ImportError:
            raise missing_library("sftp", "asyncssh") from None
        secrets = {name: self._credential(each) for name, each in self._references.items()}
        text = self._known_hosts
        try:
            if text.startswith("/"):
                text = await asyncio.to_thread(_read_known_hosts, Path(text))
            known_hosts = asyncssh.import_known_hosts(text)
        except (OSError, ValueError) as error:
            raise InvalidConfig(f"known_hosts: {error}") from None
        keys = None
        if "key" in secrets:
            try:
                keys = [asyncssh.import_private_key(secrets["key"])]
            except asyncssh.KeyImportError, asyncssh.KeyEncryptionError:
                raise InvalidConfig("key: must be a private key without a passphrase") from None
        self._options = {
            "username": self.user,
            "password": secrets.get("password"),
            "client_keys": keys,
            "known_hosts": known_hosts,
            # Ignore the SSH configuration and agent of the node's OS user.
            "config": None,
            "agent_path": None,
            "gss_host": None,
            # The library's first choice, ChaCha20, needs much more processor time.
            "encryption_algs": "^aes256-gcm@openssh.com",
            "keepalive_interval": _KEEPALIVE_S,
        }

    async def log_in(self) -> Session:
        """Connect, verify the host key and log in."""
        import asyncssh

        if not self._options:
            raise not_open()
        address = self.address
        try:
            checked = await guard_of(self._credential).open_socket(self.host, self.port)
            connection = await asyncssh.connect(self.host, self.port, sock=checked, **self._options)
        except asyncssh.HostKeyNotVerifiable:
            message = f"{address} presented a host key that is not in known_hosts"
            raise refused(message, "host_key") from None
        except (asyncssh.Error, OSError) as error:
            if (
                isinstance(error, asyncssh.PermissionDenied)
                or _AUTH_FAILURE_TEXT in str(error).lower()
            ):
                message = f"{address} rejected the credentials of {self.user}"
                raise refused(message, "credential") from None
            message = error_text.describe_at(address, error)
            raise ConnectionError(errno.ECONNABORTED, message) from error
        enable_keepalive(connection)
        try:
            with _translate_errors():
                # A name that is not UTF-8 must not block the other files.
                client = await connection.start_sftp_client(path_errors="surrogateescape")
                return _SftpSession(connection, client)
        except BaseException:
            connection.abort()
            raise


class _SftpSession:
    """The SFTP implementation of `Session`."""

    def __init__(self, connection: "SSHClientConnection", client: "SFTPClient") -> None:
        self._connection = connection
        self._client = client

    @property
    def is_open(self) -> bool:
        return not self._connection.is_closed()

    async def real_path(self, folder: str) -> str:
        with _translate_errors():
            # Some servers resolve a path even if it does not exist.
            resolved, attributes = await asyncio.gather(
                self._client.realpath(folder), self._client.stat(folder), return_exceptions=True
            )
            if isinstance(resolved, BaseException):
                raise resolved
            if isinstance(attributes, BaseException) or resolved != folder:
                attributes = await self._client.stat(resolved)
            if not stat.S_ISDIR(attributes.permissions or 0):
                raise NotADirectoryError(errno.ENOTDIR, "not a folder")
        return str(resolved)

    async def list_files(
        self, folder: str, matches: Callable[[str], bool], *, hidden: bool = False
    ) -> AsyncIterator[FileInfo]:
        del hidden  # SFTP always lists them.
        with _translate_errors():
            async for entry in self._client.scandir(folder):
                name = str(entry.filename)
                if matches(name):
                    yield _to_file_info(name, entry.attrs)

    async def stat(self, path: str) -> FileInfo | None:
        try:
            with _translate_errors():
                attributes = await self._client.lstat(path)
        except FileNotFoundError:
            return None
        return _to_file_info(path.rpartition("/")[2], attributes)

    async def read(self, path: str) -> AsyncIterator[bytes]:
        with _translate_errors():
            file = await self._client.open(path, "rb")
            async with closing_file(file), aclosing(download(file)) as chunks:
                async for chunk in chunks:
                    yield chunk

    async def write(self, path: str, content: Outgoing) -> None:
        import asyncssh

        with _translate_errors():
            # A new file needs no truncation, which servers in front of object stores refuse.
            try:
                file = await self._create(path, asyncssh.FXF_EXCL)
            except asyncssh.SFTPError:  # Protocol version 3 has no code for "already exists".
                await self._overwrite(path, content)
                return
            async with closing_file(file):
                await upload(file, content)
                await _flush(file)

    async def _overwrite(self, path: str, content: Outgoing) -> None:
        import asyncssh

        # Avoid truncating on open, because an earlier attempt may still rename this file.
        with suppress(asyncssh.SFTPError):
            async with closing_file(await self._create(path)) as file:
                await upload(file, content)
                await file.truncate(content.size_bytes)
                await _flush(file)
            return
        async with closing_file(await self._create(path, asyncssh.FXF_TRUNC)) as file:
            await upload(file, content)
            await _flush(file)

    async def _create(self, path: str, flags: int = 0) -> "SFTPClientFile":
        import asyncssh

        flags |= asyncssh.FXF_WRITE | asyncssh.FXF_CREAT
        try:
            return await self._client.open(path, flags, encoding=None)
        except asyncssh.SFTPFailure:
            if not flags & asyncssh.FXF_EXCL:
                await self._check_space(path)
            raise

    async def _check_space(self, path: str) -> None:
        """Raise `OSError` if a full disk explains why `path` could not be created."""
        import asyncssh

        with suppress(asyncssh.SFTPError):
            disk = await self._client.statvfs(path.rpartition("/")[0] or "/")
            if (disk.blocks and not disk.bavail) or (disk.files and not disk.favail):
                raise OSError(errno.ENOSPC, "the server's disk is full")

    async def rename(
        self, path: str, to: str, *, replaces: bool, before_send: Callable[[], None]
    ) -> None:
        import asyncssh

        with _translate_errors():
            before_send()
            if not replaces:
                await self._client.rename(path, to)
                return
            try:
                await self._client.posix_rename(path, to)
            except asyncssh.SFTPOpUnsupported:
                # This fallback is not atomic: the destination is briefly missing.
                with suppress(asyncssh.SFTPNoSuchFile):
                    await self._client.remove(to)
                await self._client.rename(path, to)

    async def delete(self, path: str, *, before_send: Callable[[], None]) -> None:
        with _translate_errors():
            before_send()
            await self._client.remove(path)

    async def make_folder(self, path: str) -> None:
        import asyncssh

        with _translate_errors():
            try:
                await self._client.mkdir(path)
            except asyncssh.SFTPFailure:
                if not await self._client.isdir(path):
                    await self._check_space(path)
                    raise

    def close(self) -> None:
        self._connection.abort()


async def _flush(file: "SFTPClientFile") -> None:
    import asyncssh

    with suppress(asyncssh.SFTPOpUnsupported):
        await file.fsync()


def _read_known_hosts(path: Path) -> str:
    return NODE.checked(path).read_text()


def _to_file_info(name: str, attributes: "SFTPAttrs") -> FileInfo:
    modified_ns = (attributes.mtime or 0) * 10**9 + (attributes.mtime_ns or 0)
    return FileInfo(
        name, attributes.size or 0, modified_ns, stat.S_ISREG(attributes.permissions or 0)
    )


@contextmanager
def _translate_errors() -> Iterator[None]:
    """Convert asyncssh errors to `OSError`s."""
    import asyncssh

    try:
        yield
    except (asyncssh.SFTPNoSuchFile, asyncssh.SFTPNoSuchPath) as error:
        raise FileNotFoundError(errno.ENOENT, error.reason) from None
    except (asyncssh.SFTPPermissionDenied, asyncssh.SFTPWriteProtect) as error:
        raise PermissionError(errno.EACCES, error.reason) from None
    except asyncssh.SFTPFileAlreadyExists as error:
        raise FileExistsError(errno.EEXIST, error.reason) from None
    except (asyncssh.SFTPNoConnection, asyncssh.SFTPConnectionLost) as error:
        raise ConnectionResetError(errno.ECONNRESET, error.reason) from None
    except (asyncssh.SFTPNoSpaceOnFilesystem, asyncssh.SFTPQuotaExceeded) as error:
        raise OSError(errno.ENOSPC, error.reason) from None
    except asyncssh.SFTPError as error:
        raise OSError(errno.EIO, f"server error: {error.reason}") from None
    except asyncssh.Error as error:
        raise ConnectionResetError(errno.ECONNRESET, error.reason) from None

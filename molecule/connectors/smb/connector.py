"""The `smb` connector: a folder on a Windows or Samba share."""

import errno
from collections.abc import Callable
from typing import Final

from molecule import sdk
from molecule.connectors.smb.paths import WINDOWS_PATHS
from molecule.sdk import Config, Example, Field
from molecule.sdk.connections import describe_error
from molecule.sdk.files import (
    REMOTE_FIELDS,
    RemoteFiles,
    Session,
    UncPath,
    parse_unc_path,
)

_PORT: Final = 445
_PORT_MAX: Final = 65_535


def _server(settings: Config) -> list[sdk.Destination]:
    location = parse_unc_path(settings.text("root"))
    return [sdk.Destination("host", location.host if location else "", settings.integer("port"))]


@sdk.connector(
    "smb",
    sdk.ConnectorSpec(
        title="Windows share (SMB)",
        category="files",
        icon="server",
        search_terms=("cifs", "samba", "unc", "nas", "network drive"),
        summary="A folder on a Windows or Samba share.",
        fields={
            "root": Field.text(
                "UNC path of the folder, such as `\\\\files\\finance\\inbox`. `//host/share` and "
                "`smb://host/share` work too. In YAML, do not put backslashes in double quotes."
            ),
            "port": Field.integer(
                "Port of the server.", default=_PORT, minimum=1, maximum=_PORT_MAX
            ),
            "user": Field.text(r"Account to log in with: `DOMAIN\user`, `user@domain` or `user`."),
            "password": Field.credential("Password of the account."),
            "encryption": Field.choice(
                "`optional` also accepts a server that cannot encrypt. Messages are then signed.",
                ("required", "optional"),
                default="required",
            ),
            **{name: field for name, field in REMOTE_FIELDS.items() if name != "root"},
        },
        libraries=("smbprotocol", "smbprotocol.open", "smbprotocol.session", "smbprotocol.tree"),
        addresses=("root", "port", "user", "password", "encryption"),
        is_shared=True,
        network=sdk.Network(find=_server, store=("user", "root"), counts_only_content=True),
        maturity="independent",
        untested=("Windows Server",),
        example=Example(
            config=r"""
                root: \\files.example.com\finance\inbox
                user: CORP\molecule
                password: env:SHARE_PASSWORD
            """
        ),
        extra="smb",
    ),
)
class Smb(RemoteFiles):
    """The client of an `smb` connection."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        self._location = _parse_root(settings.text("root"))
        super().__init__(settings, host=self._location.host)
        self.root = self._location.folder or "/"
        self._requires_encryption = settings.text("encryption") == "required"
        self._reference = settings.optional_text("password") or ""
        self._credential = credential
        self._password = ""
        if not self._reference:
            raise sdk.InvalidConfig(
                "password: is required, because guest sessions cannot be signed"
            )
        domain, _, name = self.user.rpartition("\\")
        if not name or "\\" in domain or "/" in self.user or not self.user.isprintable():
            raise sdk.InvalidConfig(
                r"user: must be DOMAIN\user, user@domain or user; in YAML, write one backslash "
                "and no double quotes"
            )

    async def open(self) -> None:
        """Load the password. The first call connects."""
        try:
            import smbprotocol  # noqa: F401
        except ImportError:
            raise sdk.missing_library("smb", "smbprotocol") from None
        self._password = self._credential(self._reference)
        if not self._password:
            raise sdk.refused(f"the password of {self.user} is empty", "credential")

    async def log_in(self) -> Session:
        """Connect, log in and open the share."""
        if not self._password:
            raise sdk.not_open()
        from molecule.connectors.smb._connection import ShareConnection
        from molecule.connectors.smb._session import SmbSession

        try:
            opened = await sdk.guard_of(self._credential).connect_socket(self.host, self.port)
        except OSError as error:
            reason = describe_error(error).removeprefix(f"{self.address}: ")
            raise ConnectionError(errno.ECONNABORTED, f"{self.address}: {reason}") from error
        connection = ShareConnection(opened, self._location, self.port)
        try:
            await connection.log_in(
                self.user, self._password, requires_encryption=self._requires_encryption
            )
        except BaseException:
            connection.close()
            raise
        return SmbSession(connection)


def _parse_root(text: str) -> UncPath:
    location = parse_unc_path(text)
    if location is None:
        raise sdk.InvalidConfig(
            r"root: must be a UNC path such as \\server\share\folder, without a drive letter, "
            "user or port; in YAML, do not put it in double quotes"
        )
    try:
        WINDOWS_PATHS.normalize(f"{location.share}/{location.folder}")
    except sdk.StepError as error:
        raise sdk.InvalidConfig(f"root: {error.message}") from None
    return location

"""An in-process SMTP server and a real Dovecot server, both on free loopback ports."""

import asyncio
import base64
import getpass
import grp
import os
import pwd
import ssl
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, field
from email import message_from_bytes
from email.message import Message
from pathlib import Path
from typing import Any

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import SMTP, AuthResult, Envelope, LoginPassword, Session
from imapclient import IMAPClient

from tests.connectors import certificates, programs
from tests.connectors.certificates import CertificateFiles
from tests.connectors.programs import Program
from tests.ports import free_port

USER, PASSWORD = "shop@example.com", "a-test-only-word"


@dataclass
class SmtpServer:
    """An SMTP handler that records accepted mails and can reject recipients or content."""

    files: CertificateFiles
    port: int = 0
    taken: list[Envelope] = field(default_factory=list)
    refusals: dict[str, str] = field(default_factory=dict)
    """Error replies by recipient, or under `DATA` for the message content."""
    access_tokens: set[str] = field(default_factory=set)

    async def auth_XOAUTH2(self, server: SMTP, arguments: list[str]) -> AuthResult:
        logins = {f"user={USER}\x01auth=Bearer {token}\x01\x01" for token in self.access_tokens}
        is_valid = base64.b64decode(arguments[1]).decode() in logins
        if not is_valid:
            await server.challenge_auth('{"status":"401"}')
        return AuthResult(success=is_valid, handled=False)

    async def handle_RCPT(
        self, _server: SMTP, _session: Session, envelope: Envelope, address: str, _options: Any
    ) -> str:
        if address in self.refusals:
            return self.refusals[address]
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, _server: SMTP, _session: Session, envelope: Envelope) -> str:
        if "DATA" in self.refusals:
            return self.refusals["DATA"]
        self.taken.append(envelope)
        return "250 taken"

    def authenticate(
        self, _server: Any, _session: Any, _envelope: Any, _mechanism: Any, given: Any
    ) -> AuthResult:
        known = LoginPassword(USER.encode(), PASSWORD.encode())
        return AuthResult(success=given == known, handled=False)

    @property
    def mails(self) -> list[Message]:
        return [message_from_bytes(one.content or b"") for one in self.taken]  # type: ignore[arg-type]  # bytes

    def settings(self, **more: str) -> str:
        """Return the settings of a connection to this server."""
        port = more.pop("port", str(self.port))
        url = f'"smtp://shop%40example.com@127.0.0.1:{port}"'
        fields = {"smtp": url, "ca": str(self.files.ca), "password": '"env:WORD"', **more}
        return "{" + ", ".join(f"{name}: {value}" for name, value in fields.items()) + "}"


@contextmanager
def an_smtp_server(folder: Path, *, wrapped: bool = False) -> Iterator[SmtpServer]:
    """Run an SMTP server that requires TLS and, unless `wrapped` is set, the password."""
    files = certificates.create_files(folder)
    trust = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    trust.load_cert_chain(files.certificate, files.key)
    post = SmtpServer(files, free_port())
    tls: dict[str, Any] = {"ssl_context": trust} if wrapped else {"tls_context": trust}
    controller = Controller(
        post,
        hostname="127.0.0.1",
        port=post.port,
        ready_timeout=programs.WITHIN_S,
        authenticator=post.authenticate,
        auth_required=not wrapped,
        auth_require_tls=not wrapped,
        require_starttls=not wrapped,
        **tls,
    )
    controller.start()
    try:
        yield post
    finally:
        controller.stop()


@dataclass
class ImapServer:
    """A Dovecot server with one account."""

    program: Program
    files: CertificateFiles

    def settings(self, **more: str) -> str:
        """Return the settings of a connection to this server."""
        port = more.pop("port", str(self.program.port))
        url = f'"imap://shop%40example.com@127.0.0.1:{port}"'
        fields = {"imap": url, "ca": str(self.files.ca), "password": '"env:WORD"', **more}
        return "{" + ", ".join(f"{name}: {value}" for name, value in fields.items()) + "}"

    @contextmanager
    def account(self) -> Iterator[IMAPClient]:
        """Log in to the account with an independent IMAP client."""
        trust = ssl.create_default_context(cafile=str(self.files.ca))
        port, within_s = self.program.port, programs.WITHIN_S
        with IMAPClient("127.0.0.1", port, ssl=False, timeout=within_s) as client:
            client.starttls(trust)
            client.login(USER, PASSWORD)
            yield client


@asynccontextmanager
async def an_imap_server(tmp: Path, introspection_url: str = "") -> AsyncIterator[ImapServer]:
    """Run a new Dovecot server, or skip the test if it is not installed.

    With `introspection_url`, it accepts only XOAUTH2 and checks each access token at that URL.
    """
    files = certificates.create_files(tmp)

    def arguments(folder: Path, port: int) -> tuple[str, ...]:
        folder.chmod(0o711)
        settings = _configured(folder, port, files)
        if introspection_url:
            settings = settings.replace("passwd-file", "oauth2").replace("/users", "/oauth2")
            settings += "auth_mechanisms = xoauth2\nauth_failure_delay = 0\n"
            (folder / "oauth2").write_text(
                f"introspection_url = {introspection_url}\nintrospection_mode = post\n"
                "active_attribute = active\nactive_value = true\n"
            )
        (folder / "dovecot.conf").write_text(settings)
        (folder / "users").write_text(f"{USER}:{{PLAIN}}{PASSWORD}\n")
        return "-F", "-c", str(folder / "dovecot.conf")

    async with programs.running("dovecot", "dovecot-imapd", arguments, _greets) as program:
        yield ImapServer(program, files)


def _configured(folder: Path, port: int, files: CertificateFiles) -> str:
    me, group = getpass.getuser(), grp.getgrgid(os.getgid()).gr_name
    is_root = os.getuid() == 0
    # Dovecot refuses to run its login process as root or to deliver mail to root.
    stranger = "dovenull" if is_root else me
    owner = pwd.getpwnam("nobody" if is_root else me)
    for name in ("mail", "home"):
        (folder / name).mkdir()
        os.chown(folder / name, owner.pw_uid, owner.pw_gid)
    return f"""
base_dir = {folder}/run
state_dir = {folder}/state
log_path = {folder}/log
protocols = imap
default_internal_user = {me}
default_internal_group = {group}
default_login_user = {stranger}
mail_location = maildir:{folder}/mail/%u
first_valid_uid = 0
first_valid_gid = 0
mail_max_userip_connections = 100
ssl = required
ssl_cert = <{files.certificate}
ssl_key = <{files.key}
passdb {{
  driver = passwd-file
  args = {folder}/users
}}
userdb {{
  driver = static
  args = uid={owner.pw_uid} gid={owner.pw_gid} home={folder}/home
}}
service imap-login {{
  chroot =
  inet_listener imap {{
    address = 127.0.0.1
    port = {port}
  }}
  inet_listener imaps {{
    port = 0
  }}
}}
service anvil {{
  chroot =
}}
service stats {{
  chroot =
}}
"""


async def _greets(port: int) -> bool:
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    try:
        return (await reader.readline()).startswith(b"* OK")
    finally:
        writer.close()

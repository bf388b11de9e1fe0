"""The `mail` connector: an account that sends over SMTP and receives over IMAP.

Each email uses its own connection. The server must accept every recipient before it gets the
content, so an email goes to all recipients or none. Any failure before `DATA` is definite.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final
from urllib.parse import unquote, urlsplit

from molecule import sdk
from molecule.connectors.mail import mime, throttling
from molecule.connectors.mail.imap import Mailbox, MailServer
from molecule.sdk.connections import (
    SASL_ADDRESSES,
    SASL_FIELDS,
    SessionPool,
    SlotPool,
    TokenCache,
    read_sasl_oauth2,
)

if TYPE_CHECKING:
    from aiosmtplib import SMTP

_SMTP_PORTS: Final = {"smtp": 587, "smtps": 465}
_IMAP_PORTS: Final = {"imap": 143, "imaps": 993}
"""The default port of each IMAP URL scheme. As in `_SMTP_PORTS`, the first scheme starts in plain
text and upgrades with STARTTLS.
"""
_POOL_MAX: Final = 100
_LOGIN_TIMEOUT_S: Final = 20.0
_FIRST_FAILURE_CODE: Final = 400
"""The lowest SMTP code that indicates a failure."""
_CLOSING_CODE: Final = 421
_FIRST_PERMANENT_CODE: Final = 500
"""The lowest SMTP code that indicates a permanent failure."""


@dataclass(frozen=True, slots=True)
class Envelope:
    """The SMTP envelope: the bare addresses of the sender and the recipients."""

    sender: str
    recipients: Sequence[str]


@sdk.connector(
    "mail",
    sdk.ConnectorSpec(
        title="Email",
        category="mail",
        icon="mail",
        search_terms=("smtp", "imap", "inbox"),
        summary="An email account that sends over SMTP and receives over IMAP.",
        fields={
            "smtp": sdk.Field.text(
                "URL of the SMTP server: `smtps://USER@HOST:465`, or "
                "`smtp://USER@HOST:587` for STARTTLS. Write an `@` in the user name as "
                "`%40`.",
                required=False,
            ),
            "imap": sdk.Field.text(
                "URL of the IMAP server: `imaps://USER@HOST:993`, or "
                "`imap://USER@HOST:143` for STARTTLS.",
                required=False,
            ),
            **sdk.ADDRESS,
            **SASL_FIELDS,
            "pool": sdk.Field.integer(
                "Maximum emails being sent at once per worker.",
                default=5,
                minimum=1,
                maximum=_POOL_MAX,
            ),
        },
        libraries=("aiosmtplib", "imapclient"),
        addresses=("smtp", "imap", "password", "ca", *SASL_ADDRESSES),
        is_shared=True,
        network=sdk.Network(
            urls=("smtp", "imap"),
            ports=_SMTP_PORTS | _IMAP_PORTS,
            negotiated_tls={"smtp": "smtp", "imap": "imap"},
            counts_only_content=True,
        ),
        maturity="independent",
        example=sdk.Example(
            config="""
                smtp: smtp://shop%40example.com@mail.example.com
                imap: imaps://shop%40example.com@mail.example.com
                password: env:MAIL
            """
        ),
    ),
)
class Mail:
    """The client of a `mail` connection."""

    def __init__(self, settings: sdk.Config, credential: Callable[[str], str]) -> None:
        self._smtp = _read_server(settings, "smtp", _SMTP_PORTS)
        self._imap = _read_server(settings, "imap", _IMAP_PORTS)
        if self._smtp is None and self._imap is None:
            raise sdk.InvalidConfig("set smtp, imap or both on the connection in the environment")
        self._password_reference = settings.optional_text("password")
        self._oauth2 = read_sasl_oauth2(settings)
        for name, server in (("smtp", self._smtp), ("imap", self._imap)):
            if self._oauth2 is not None and server is not None and not server.address.user:
                raise sdk.InvalidConfig(f"{name}: `auth` needs the mailbox as the user in the URL")
        self._ca = settings.optional_text("ca")
        self._tokens: TokenCache | None = None
        self._credential = credential
        # Polls use the IMAP server, so they need not wait for emails that are being sent.
        self._mailboxes: SessionPool[Mailbox] = SessionPool(
            SlotPool(settings.integer("pool")), Mailbox.close
        )
        self._first_poller: str | None = None
        self._has_several_pollers = False
        self._slots = throttling.ConnectionLimit(settings.integer("pool"))

    async def open(self) -> None:
        """Load the libraries without connecting; raise `StepError` if one is missing."""
        try:
            import aiosmtplib  # noqa: F401 - check that it is installed
            import imapclient  # noqa: F401 - check that it is installed
        except ImportError:
            raise sdk.missing_library("mail", "aiosmtplib or imapclient") from None
        if self._oauth2 is not None:
            self._tokens = await TokenCache.open_for_sasl(self._oauth2, self._credential, self._ca)

    async def close(self) -> None:
        """Close the idle sessions of triggers. Each call closes its own."""
        await self._mailboxes.close()

    async def test(self) -> str:
        """Check that the login succeeds on each configured server."""
        reached = []
        if self._smtp is not None:
            try:
                async with asyncio.timeout(_LOGIN_TIMEOUT_S):
                    (await self._connect_smtp(self._smtp)).close()
            except Exception as failure:  # noqa: BLE001 - classified below
                error = _classify_error(failure, sent=None)
                if isinstance(error, sdk.StepError):
                    error = sdk.reason(error, self._smtp.address.shown)
                raise error from None
            reached.append(self._smtp.address.shown)
        if self._imap is not None:
            try:
                async with self.mailbox():
                    reached.append(self._imap.address.shown)
            except sdk.StepError as failure:
                raise sdk.reason(failure, self._imap.address.shown) from None
        return f"logged in to {' and '.join(reached)}"

    def report_fetch(self, call: sdk.CallContext) -> None:
        """Count a request to the IMAP server, since the connection's main host is for SMTP."""
        if self._imap is not None:
            call.report_sent(self._imap.address.host, self._imap.address.port)

    def mailbox(self) -> Mailbox:
        """Return a `Mailbox` context manager; raise `StepError` if `imap` is not set."""
        if self._imap is None:
            raise sdk.StepError(
                "the connection cannot receive email because `imap` is not set",
                error_class=sdk.ErrorClass.PERMANENT,
                error_code="no_imap",
            )
        return Mailbox(self._imap, self._password(), self._tokens)

    @asynccontextmanager
    async def mailbox_for_poll(self) -> AsyncIterator[Mailbox]:
        """Borrow a session for a trigger. Any folder may be selected in it."""
        async with self._mailboxes.slots.slot():
            pooled, is_reusable = await self._mailboxes.borrow(), False
            self._first_poller = self._first_poller or pooled.process
            self._has_several_pollers |= pooled.process != self._first_poller
            try:
                pooled.session = pooled.session or await self.mailbox().open()
                yield pooled.session
                is_reusable = True
            finally:
                self._mailboxes.give_back(pooled, is_reusable=is_reusable)

    def end_poll(self) -> None:
        """Log out, unless other triggers can use the sessions."""
        if not self._has_several_pollers:
            self._mailboxes.discard_all()

    async def send(self, envelope: Envelope, content: bytes, call: sdk.CallContext) -> str:
        """Send an email to all recipients and return the server's reply. Raises `StepError`."""
        if self._smtp is None:
            raise sdk.StepError(
                "the connection cannot send email because `smtp` is not set",
                error_class=sdk.ErrorClass.PERMANENT,
                error_code="no_smtp",
            )
        sent = False
        smtp: SMTP | None = None
        try:
            async with (
                asyncio.timeout(call.timeout_s),
                asyncio.timeout_at(call.deadline),
                self._slots.slot(),
            ):
                smtp = await self._connect_smtp(self._smtp)
                await smtp.mail(envelope.sender)
                for recipient in envelope.recipients:
                    await smtp.rcpt(recipient)
                call.before_send()
                sent = True
                response = await smtp.data(content)
        except Exception as failure:  # noqa: BLE001 - classified below
            if smtp is not None and not sent:
                call.report_sent(size_bytes=0)  # The server received only the addresses.
            raise _classify_error(failure, sent=sent) from None
        finally:
            if smtp is not None:
                # Skip QUIT, which would not change the outcome.
                smtp.close()
        return " ".join(response.message.split())

    async def send_text(
        self,
        call: sdk.CallContext,
        *,
        sender: str,
        to: list[str],
        subject: str,
        text: str,
        at_ms: int,
    ) -> str:
        """Send a plain text email, as a notification route does, and return the server's reply."""
        author, *_ = mime.check_addresses(sender, "from")
        recipients = mime.check_addresses(to, "to")
        content = mime.compose(
            mime.OutgoingMail(sender=author, to=recipients, subject=subject, at_ms=at_ms, text=text)
        )
        message_id = f"Message-ID: <{call.effect_key}@{author.domain}>\r\n".encode()
        envelope = Envelope(author.addr_spec, [recipient.addr_spec for recipient in recipients])
        return await self.send(envelope, message_id + content, call)

    async def _connect_smtp(self, server: MailServer) -> "SMTP":
        from aiosmtplib import SMTP

        address = server.address
        tls_context = await asyncio.to_thread(address.trust)
        checked = await sdk.guard_of(self._credential).open_socket(address.host, address.port)
        smtp = SMTP(
            hostname=address.host,
            port=None if checked else address.port,
            sock=checked,
            timeout=None,
            use_tls=address.is_encrypted and not server.uses_starttls,
            start_tls=server.uses_starttls,
            tls_context=tls_context,
        )
        try:
            await smtp.connect()
            sdk.enable_keepalive(smtp.transport)
            if address.user and self._tokens is not None:
                await self._tokens.log_in(partial(_log_in_with_token, smtp, address.user))
            elif address.user:
                await _log_in(smtp, address.user, self._password())
        except BaseException:
            if checked is not None and smtp.transport is None:
                checked.close()
            smtp.close()
            raise
        return smtp

    def _password(self) -> str:
        return self._credential(self._password_reference) if self._password_reference else ""


async def _log_in_with_token(smtp: "SMTP", user: str, token: str) -> None:
    from aiosmtplib import SMTPAuthenticationError

    try:
        await smtp.auth_xoauth2(user, token)
    except SMTPAuthenticationError as failure:
        raise _classify_error(failure, sent=False) from None


async def _log_in(smtp: "SMTP", user: str, password: str) -> None:
    """Log in, trying in turn each authentication method that client and server support.

    If all fail, the last rejection is raised, unless an earlier one was temporary. A server may
    disconnect after rejecting one method; that rejection is then raised instead of the disconnect.
    """
    from aiosmtplib import SMTPAuthenticationError, SMTPServerDisconnected

    if smtp.is_ehlo_or_helo_needed:
        await smtp.ehlo()
    refusal: SMTPAuthenticationError | None = None
    for method in smtp.supported_auth_methods:
        smtp.AUTH_METHODS = (method,)
        try:
            await smtp.login(user, password)
        except SMTPAuthenticationError as failure:
            # Keep the latest rejection, but ignore a 421 and never replace a temporary failure.
            if refusal is None or (
                failure.code != _CLOSING_CODE and refusal.code >= _FIRST_PERMANENT_CODE
            ):
                refusal = failure
        except SMTPServerDisconnected as failure:
            raise refusal or failure from None
        else:
            return
    if refusal is not None:
        raise refusal
    await smtp.login(user, password)  # Raises the error for "no supported method".


def _read_server(settings: sdk.Config, field: str, ports: dict[str, int]) -> MailServer | None:
    """Parse the server URL in `field`; return None if unset. Raises `InvalidConfig`."""
    url = settings.optional_text(field)
    if url is None:
        return None
    try:
        parts = urlsplit(url)
        port = parts.port
    except ValueError:  # The error quotes part of the URL, which may be a password.
        raise sdk.InvalidConfig(
            f"{field}: cannot be parsed: the port must be a number, "
            "and the URL must not contain a password"
        ) from None
    plain, encrypted = ports
    if parts.scheme not in ports or not parts.hostname or parts.path.strip("/"):
        raise sdk.InvalidConfig(f"{field}: must be {encrypted}://USER@HOST:PORT")
    if parts.password is not None:
        raise sdk.InvalidConfig(f"{field}: must not contain a password; use the `password` field")
    if parts.query or parts.fragment:
        raise sdk.InvalidConfig(f"{field}: must not contain a query string or fragment")
    is_encrypted = settings.text("tls") != "off"
    if parts.scheme == encrypted and not is_encrypted:
        raise sdk.InvalidConfig(f"tls: off cannot be combined with {encrypted}://")
    address = sdk.Address(
        host=parts.hostname,
        port=port or ports[parts.scheme],
        user=unquote(parts.username) if parts.username else None,
        path="",
        is_encrypted=is_encrypted,
        ca=settings.optional_text("ca"),
    )
    return MailServer(address, uses_starttls=is_encrypted and parts.scheme == plain)


def _classify_error(failure: Exception, *, sent: bool | None) -> Exception:
    """Classify an SMTP error. Unexpected errors pass through if nothing was sent."""
    import aiosmtplib as of

    match failure:
        case sdk.StepError():
            return failure
        case of.SMTPAuthenticationError():
            # Omit the server's message, which may echo the credentials.
            if failure.code >= _FIRST_PERMANENT_CODE:
                message = f"the server rejected the credentials: {failure.code}"
                return sdk.refused(message, "credential")
            message, code = (
                f"the server is temporarily not accepting logins: {failure.code}",
                f"smtp_{failure.code}",
            )
            return sdk.refused(message, code, sdk.ErrorClass.TRANSIENT_DEFINITE).blaming(
                sdk.Blame.OVERLOAD
            )
        case of.SMTPResponseException():
            message = " ".join(f"{failure.code} {failure.message}".split())
            if failure.code < _FIRST_FAILURE_CODE:
                # Not a rejection, but a malformed or unexpected reply.
                return sdk.no_answer(f"unexpected reply: {message}", "unclear", sent=sent)
            if isinstance(failure, of.SMTPRecipientRefused):
                message += f" (recipient {failure.recipient})"
            blame = throttling.blame_of(failure.code, failure.message)
            if failure.code >= _FIRST_PERMANENT_CODE:
                return sdk.refused(
                    f"the server rejected the email: {message}", f"smtp_{failure.code}"
                ).blaming(blame)
            error_class = sdk.ErrorClass.TRANSIENT_DEFINITE
            return sdk.refused(
                f"temporary failure: {message}", f"smtp_{failure.code}", error_class
            ).blaming(blame)
        case of.SMTPNotSupported():
            return sdk.refused(f"not supported by the server: {failure.message}", "not_supported")
        case TimeoutError():
            return sdk.no_answer("timed out", "timed_out", sent=sent)
        case of.SMTPException() | OSError():
            return sdk.broken(failure, sent=sent)
        case _:
            return sdk.broken(failure, sent=True) if sent else failure

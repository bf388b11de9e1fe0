"""Read the folders of a `mail` account over IMAP.

The library blocks, so calls run in threads, one at a time and each with a timeout. Fetching an
email does not mark it as read.
"""

import asyncio
import socket
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final, Self, TypeVar

from molecule.connectors import target_errors
from molecule.connectors.brokers import Address
from molecule.model.effect import ErrorClass
from molecule.model.errors import MoleculeError

if TYPE_CHECKING:
    from imapclient import IMAPClient

_ANSWER_S: Final = 30.0
_NOT_NOW: Final = ("[UNAVAILABLE]", "[LIMIT]", "[INUSE]")
"""The response codes for a temporary login failure, not a wrong password (RFC 5530)."""
_WHOLE: Final = b"BODY[]"
_HEAD: Final = b"BODY[HEADER]"
_Given = TypeVar("_Given")


@dataclass(frozen=True, slots=True)
class Server:
    """The address of a mail server, and whether the connection upgrades with STARTTLS."""

    at: Address
    begins_clear: bool


@dataclass(frozen=True, slots=True)
class Mailed:
    """A fetched email. If `is_truncated`, `content` holds only its headers."""

    uid: int
    size_bytes: int
    content: bytes
    is_cut: bool = False


class Mailbox:
    """An IMAP session, logged in inside `async with`. All methods raise `StepError`."""

    def __init__(self, server: Server, password: str) -> None:
        self._server = server
        self._password = password
        self._client: IMAPClient | None = None
        self._is_left = False
        self._one = threading.Lock()

    async def __aenter__(self) -> Self:
        try:
            await _asked(self._enter)
        except BaseException:
            self._leave()
            raise
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self._leave()

    def _enter(self) -> None:
        client = self._login()
        with self._one:
            # If the caller was cancelled during the login, it cannot close the connection.
            if self._is_left:
                _hang_up(client)
            else:
                self._client = client

    def _leave(self) -> None:
        with self._one:
            self._is_left = True
            client, self._client = self._client, None
        if client is not None:
            # Skip LOGOUT, which would wait for the server and change nothing.
            _hang_up(client)

    async def select(self, folder: str) -> int:
        """Select a folder and return its UIDVALIDITY. UIDs are stable while it is unchanged."""
        told: dict[bytes, Any] = await self._ask(lambda client: client.select_folder(folder))
        return int(told.get(b"UIDVALIDITY", 0))

    async def search(self, *criteria: str) -> list[int]:
        """Return the UIDs of the matching, undeleted emails in the folder, oldest first."""
        charset = None if all(map(str.isascii, criteria)) else "UTF-8"
        asked = ["UNDELETED", *criteria]
        return sorted(await self._ask(lambda client: client.search(asked, charset)))

    async def fetch(
        self, uids: Sequence[int], *, each_bytes_max: int, bytes_max: int
    ) -> list[Mailed]:
        """Fetch emails in order, up to `bytes_max` in total but always at least one."""
        return await self._ask(
            lambda client: _fetched(client, uids, each_bytes_max, bytes_max),
        )

    async def settle(self, uids: Sequence[int], *, move_to: str) -> None:
        """Mark emails as read, and move them if `move_to` names a folder."""

        def done(client: "IMAPClient") -> None:
            client.add_flags(uids, [rb"\Seen"], silent=True)
            if move_to and client.has_capability("MOVE"):
                client.move(uids, move_to)
            elif move_to:
                # Only flag them as deleted. Without UIDPLUS, an expunge would remove other emails
                # too.
                client.copy(uids, move_to)
                client.delete_messages(uids, silent=True)

        await self._ask(done)

    async def _ask(self, work: "Callable[[IMAPClient], _Given]") -> _Given:
        client = self._client
        if client is None:
            raise target_errors.no_answer("the mailbox is closed", "unreachable", sent=None)
        return await _asked(lambda: work(client))

    def _login(self) -> "IMAPClient":
        from imaplib import IMAP4

        from imapclient import IMAPClient
        from imapclient.exceptions import LoginError

        at = self._server.at
        trust = at.trust()
        is_wrapped = trust is not None and not self._server.begins_clear
        client = IMAPClient(at.host, at.port, ssl=is_wrapped, ssl_context=trust, timeout=_ANSWER_S)
        try:
            if self._server.begins_clear:
                client.starttls(trust)
            client.login(at.user or "", self._password)
        except LoginError as error:
            _hang_up(client)
            if isinstance(error.__context__, IMAP4.abort):
                raise error.__context__ from None  # A connection failure, not a rejection.
            if any(word in str(error).upper() for word in _NOT_NOW):
                told = "the server is temporarily not accepting logins"
                passing = ErrorClass.TRANSIENT_DEFINITE
                raise target_errors.refused(told, "unavailable", passing) from None
            # Omit the server's message, which may echo the credentials.
            raise target_errors.refused(
                "the server rejected the credentials", "credential"
            ) from None
        except BaseException:
            _hang_up(client)
            raise
        return client


async def _asked(work: Callable[[], _Given]) -> _Given:
    try:
        return await asyncio.to_thread(work)
    except MoleculeError:
        raise
    except Exception as error:  # noqa: BLE001 - sorted there
        raise _sorted(error) from None


def _sorted(error: Exception) -> Exception:
    """Classify an IMAP error. Failures are always definite, as reading changes nothing."""
    import imaplib

    match error:
        case TimeoutError():
            return target_errors.no_answer("timed out", "timed_out", sent=None)
        case imaplib.IMAP4.abort() | OSError():
            return target_errors.broken(error, sent=None)
        case imaplib.IMAP4.error():
            return target_errors.refused(f"the server rejected the command: {error}", "refused")
        case _:
            return error


def _fetched(
    client: "IMAPClient", uids: Sequence[int], each_bytes_max: int, bytes_max: int
) -> list[Mailed]:
    told = client.fetch(uids, [b"RFC822.SIZE"])
    sizes = {uid: int(told[uid][b"RFC822.SIZE"]) for uid in uids if uid in told}
    found: list[Mailed] = []
    for uid, size_bytes in sizes.items():
        bytes_max -= min(size_bytes, each_bytes_max)
        if found and bytes_max < 0:
            break
        part = _WHOLE if size_bytes <= each_bytes_max else _HEAD
        # PEEK keeps the email unread.
        answer = client.fetch([uid], [part.replace(b"BODY", b"BODY.PEEK")])
        if uid in answer:
            found.append(Mailed(uid, size_bytes, answer[uid][part], is_cut=part == _HEAD))
    return found


def _hang_up(client: "IMAPClient") -> None:
    with suppress(OSError):  # The server may have disconnected already.
        # Shut down the socket first. Otherwise the library would wait for a reading thread and
        # block the event loop. Use the plain socket method, because that thread still needs the TLS
        # state.
        socket.socket.shutdown(client.socket(), socket.SHUT_RDWR)
    with suppress(OSError):
        client.shutdown()

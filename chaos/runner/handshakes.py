"""What a port shows in a handshake, and whom it lets in: asked from outside, as a peer would.

What must stay true: nothing here believes a file or what a node says of its own certificates.
"""

import asyncio
import contextlib
import socket
import ssl
from collections.abc import Iterator
from pathlib import Path
from typing import Final

_ANSWER_S: Final = 5.0


async def shown(address: str) -> bytes | None:
    """The certificate (PEM) that this port presents now, good or not; None when nobody answers."""

    def ask() -> bytes | None:
        with contextlib.suppress(OSError), _connected(address, _credulous()) as connection:
            presented = connection.getpeercert(binary_form=True)
            return ssl.DER_cert_to_PEM_cert(presented).encode("ascii") if presented else None
        return None

    return await asyncio.to_thread(ask)


async def objection(address: str, trust: ssl.SSLContext) -> str | None:
    """What a caller with this trust has against a port; empty: nothing. None: nobody answers."""

    def ask() -> str | None:
        try:
            with _connected(address, trust):
                return ""
        except ssl.SSLCertVerificationError as error:
            return error.verify_message
        except OSError:
            return None

    return await asyncio.to_thread(ask)


def holder(folder: Path) -> ssl.SSLContext:
    """A caller with the certificate that a node has in this folder now, whatever comes later."""
    context = _credulous()
    context.load_cert_chain(folder / "node.pem", folder / "node.key")
    return context


async def lets_in(address: str, caller: ssl.SSLContext) -> bool | None:
    """Whether an internal port takes the certificate of a `holder`; None when nobody answers.

    With TLS 1.3 the caller learns that only behind the handshake: the port speaks, or it hangs up.
    """

    def ask() -> bool | None:
        with contextlib.suppress(OSError), _connected(address, caller) as connection:
            try:
                return bool(connection.recv(1))
            except (ssl.SSLError, ConnectionError):
                return False
        return None

    return await asyncio.to_thread(ask)


def _credulous() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_alpn_protocols(["h2", "http/1.1"])
    return context


@contextlib.contextmanager
def _connected(address: str, context: ssl.SSLContext) -> Iterator[ssl.SSLSocket]:
    host, _, port = address.rpartition(":")
    with (
        socket.create_connection((host, int(port)), timeout=_ANSWER_S) as plain,
        context.wrap_socket(plain, server_hostname=host) as connection,
    ):
        yield connection

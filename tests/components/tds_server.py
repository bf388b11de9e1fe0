"""A fake SQL Server that negotiates TLS, records the login and rejects it."""

import contextlib
import socket
import ssl
import struct
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

from tests.connectors.certificates import CertificateFiles

_RESPONSE, _PRELOGIN, _LAST = 4, 18, 1
_ENCRYPTION_ON = b"\x01"


@dataclass
class Received:
    """The server's port and the login packets that it received."""

    port: int
    error: tuple[int, str] = (18456, "Login failed for user 'u'.")
    """The number and message with which the next login is rejected."""
    logins: list[bytes] = field(default_factory=list)


@contextmanager
def refusing(files: CertificateFiles) -> Iterator[Received]:
    """Listen on a loopback port until the block ends."""
    with socket.create_server(("127.0.0.1", 0)) as listening:
        received = Received(listening.getsockname()[1])
        thread = threading.Thread(target=_serve, args=(listening, files, received), daemon=True)
        thread.start()
        try:
            yield received
        finally:
            listening.shutdown(socket.SHUT_RDWR)
            thread.join(10)


def _serve(listening: socket.socket, files: CertificateFiles, received: Received) -> None:
    while True:
        try:
            client, _ = listening.accept()
        except OSError:
            return
        with client, contextlib.suppress(OSError, EOFError):
            _handle(client, files, received)


def _handle(client: socket.socket, files: CertificateFiles, received: Received) -> None:
    _read(client)
    offered = struct.pack(">BHHBHHB", 0, 11, 6, 1, 17, 1, 255)
    _write(client, _RESPONSE, offered + b"\x10\x00\x03\xe8\x00\x00" + _ENCRYPTION_ON)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.load_cert_chain(files.certificate, files.key)
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = context.wrap_bio(incoming, outgoing, server_side=True)
    is_done = False
    while not is_done:  # Only the handshake is wrapped in TDS packets.
        try:
            tls.do_handshake()
            is_done = True
        except ssl.SSLWantReadError:
            pass
        if answer := outgoing.read():
            _write(client, _PRELOGIN, answer)
        if not is_done:
            incoming.write(_read(client))
    # Wait for the login, or the client could read the rejection as part of the handshake.
    login = b""
    while not login:
        try:
            login = tls.read(65536)
        except ssl.SSLWantReadError:
            incoming.write(client.recv(65536) or _end())
    received.logins.append(login)
    number, text = received.error
    token = struct.pack("<iBBH", number, 1, 14, len(text)) + text.encode("utf-16le") + bytes(6)
    error = b"\xaa" + struct.pack("<H", len(token)) + token
    tls.write(_packet(_RESPONSE, error + b"\xfd" + struct.pack("<HHQ", 2, 0, 0)))
    client.sendall(outgoing.read())
    client.recv(1)  # Wait until the client disconnects.


def _packet(kind: int, body: bytes) -> bytes:
    return struct.pack(">BBHHBB", kind, _LAST, len(body) + 8, 0, 1, 0) + body


def _write(client: socket.socket, kind: int, body: bytes) -> None:
    client.sendall(_packet(kind, body))


def _read(client: socket.socket) -> bytes:
    head = _exactly(client, 8)
    return _exactly(client, struct.unpack(">H", head[2:4])[0] - 8)


def _exactly(client: socket.socket, size: int) -> bytes:
    data = b""
    while len(data) < size:
        data += client.recv(size - len(data)) or _end()
    return data


def _end() -> bytes:
    raise EOFError

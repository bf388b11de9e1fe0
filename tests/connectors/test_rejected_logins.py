"""A rejected login is a permanent error, and a lost connection is not.

A credential that is tried again and again may lock its account; a broken connection that counts as
a refusal ends what would have gone on a second later.
"""

import asyncio
import socket
import struct

import pytest
from pamqp import commands, frame

from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.components.builders import a_client
from tests.components.fake_server import serving

REFUSED = (ErrorClass.PERMANENT, "credential")
BROKEN = (ErrorClass.TRANSIENT_DEFINITE, "unreachable")
AT_ONCE = struct.pack("ii", 1, 0)
MAIL = ("220 hello", "250-hello\r\n250 AUTH PLAIN LOGIN", "535 no")
FTP = ("220 hello", "331 and the word?")


@pytest.mark.parametrize(
    ("connection", "said", "found"),
    [
        (
            "nats {servers: ['127.0.0.1:%d']",
            ('INFO {"auth_required": true}', "-ERR 'Authorization Violation'"),
            REFUSED,
        ),
        ("mail {smtp: 'smtp://u@127.0.0.1:%d'", MAIL, REFUSED),
        ("mail {smtp: 'smtp://u@127.0.0.1:%d'", (*MAIL, "421 too many errors"), REFUSED),
        (
            "mail {smtp: 'smtp://u@127.0.0.1:%d'",
            (*MAIL[:2], "504 not in this way", "454 not now"),
            (ErrorClass.TRANSIENT_DEFINITE, "smtp_454"),
        ),
        (
            "mail {smtp: 'smtp://u@127.0.0.1:%d'",
            (*MAIL[:2], "454 not now", "504 not in this way"),
            (ErrorClass.TRANSIENT_DEFINITE, "smtp_454"),
        ),
        (
            "mail {imap: 'imap://u@127.0.0.1:%d'",
            ("* OK hello", "* CAPABILITY IMAP4rev1\r\n{tag} OK done"),
            BROKEN,
        ),
        ("ftp {host: 127.0.0.1, user: u, port: %d", (*FTP, "530 Login incorrect."), REFUSED),
        ("ftp {host: 127.0.0.1, user: u, port: %d", (*FTP, "530 Maximum of clients (9)"), BROKEN),
        ("ftp {host: 127.0.0.1, user: u, port: %d", (*FTP, "500 OOPS: child died"), BROKEN),
    ],
)
@pytest.mark.parametrize("breaks", [False, True])
async def test_the_last_word_of_a_server_counts_whatever_becomes_of_the_connection(
    connection: str, said: tuple[str, ...], found: tuple[ErrorClass, str], breaks: bool
) -> None:
    """The server speaks first, then once for each line, and hangs up."""

    async def meet(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        tag = ""
        for result in said:
            writer.write(f"{result.replace('{tag}', tag)}\r\n".encode())
            if result != said[-1] or found == BROKEN:
                tag = (await reader.readline()).decode().partition(" ")[0]
        if breaks:
            opened: socket.socket = writer.get_extra_info("socket")
            opened.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, AT_ONCE)

    async with serving(meet) as port:
        type_, _, settings = connection.partition(" ")
        written = f"{settings % port}, password: 'env:WORD', tls: 'off'}}"
        client = a_client(type_, written, {"env:WORD": "a-word"})
        await client.open()
        with pytest.raises(StepError) as raised:
            await client.test()
        await client.close()
    assert (raised.value.error_class, raised.value.error_code) == found


@pytest.mark.parametrize(
    ("code", "told", "error_class"),
    [
        (530, "NOT_ALLOWED - vhost none not found", ErrorClass.PERMANENT),
        (530, "NOT_ALLOWED - vhost limits not found", ErrorClass.PERMANENT),
        (530, "NOT_ALLOWED - connection limit (9) is reached", ErrorClass.TRANSIENT_DEFINITE),
        (530, "NOT_ALLOWED - maximum allowed user limit of (9)", ErrorClass.TRANSIENT_DEFINITE),
        (541, "INTERNAL_ERROR - vhost '/' is down", ErrorClass.TRANSIENT_DEFINITE),
        (320, "CONNECTION_FORCED - shutdown", ErrorClass.TRANSIENT_DEFINITE),
    ],
)
async def test_a_broker_that_only_begins_or_ends_has_not_refused_the_virtual_host(
    code: int, told: str, error_class: ErrorClass
) -> None:
    async def meet(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readexactly(len(b"AMQP0091"))
        writer.write(frame.marshal(commands.Connection.Start(), 0))
        await reader.readuntil(b"\xce")
        writer.write(frame.marshal(commands.Connection.Tune(), 0))
        await reader.readuntil(b"\x00\x0a\x00\x28")  # Connection.Open
        writer.write(frame.marshal(commands.Connection.Close(code, told, 10, 40), 0))
        await reader.read()

    async with serving(meet) as port:
        client = a_client("amqp", f'{{url: "amqp://u@127.0.0.1:{port}", tls: off}}')
        await client.open()
        with pytest.raises(StepError) as raised:
            await client.connect("asks")
    assert raised.value.error_class is error_class, raised.value

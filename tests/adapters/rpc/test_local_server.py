"""The Unix socket lives in a private directory and requires the shared secret."""

import asyncio
import os
import stat
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from pathlib import Path
from unittest import mock

import pytest

from molecule.config import Limits
from molecule.model.errors import InvalidConfig, NotFound, Unauthenticated
from molecule.rpc.local import frames
from molecule.rpc.local.frames import FrameConnection
from tests.adapters.rpc.socket_servers import start_server

LIMITS = Limits()
SECRET = "s" * 43


class Echo:
    """A service that sends every frame back."""

    calls = 0

    async def serve(self, connection: FrameConnection) -> None:
        self.calls += 1
        while (frame := await connection.receive()) is not None:
            connection.send(frame)
            await connection.drain()


@asynccontextmanager
async def listening(path: Path) -> AsyncIterator[Echo]:
    echo = Echo()
    server = await start_server(path, {"echo": echo.serve}, secret=SECRET, limits=LIMITS)
    try:
        yield echo
    finally:
        await server.stop()


async def said(path: Path, secret: str = SECRET) -> bytes | None:
    connection = await frames.connect(path, secret=secret, service="echo", limits=LIMITS)
    with closing(connection):
        connection.send(b"hello")
        return await connection.receive()


async def test_process_with_the_secret_is_served(tmp_path: Path) -> None:
    path = tmp_path / "run" / "node.sock"
    async with listening(path):
        assert await said(path) == b"hello"
    assert not path.exists()


async def test_unknown_service_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "run" / "node.sock"
    async with listening(path):
        with pytest.raises(NotFound):
            await frames.connect(path, secret=SECRET, service="other", limits=LIMITS)


async def test_large_frame_before_the_secret_closes_the_connection(tmp_path: Path) -> None:
    path = tmp_path / "run" / "node.sock"
    async with listening(path) as echo:
        reader, writer = await asyncio.open_unix_connection(path)
        with closing(writer):
            writer.write((frames.HANDSHAKE_BYTES_MAX + 1).to_bytes(4))
            assert await reader.read() == b""
    assert echo.calls == 0


async def test_sender_is_held_back_until_the_receiver_reads(tmp_path: Path) -> None:
    path = tmp_path / "run" / "node.sock"
    sent = [bytes([number]) * 700_000 for number in range(12)]
    async with listening(path):
        connection = await frames.connect(path, secret=SECRET, service="echo", limits=LIMITS)
        with closing(connection):
            for frame in sent:
                connection.send(frame)
            for _ in range(300):
                await asyncio.sleep(0)
            assert connection.is_congested
            assert [await connection.receive() for _ in sent] == sent
            assert not connection.is_congested


@pytest.mark.parametrize("piece_bytes", [1, 3, 4, 5, 11, 1000])
async def test_frames_are_reassembled_however_they_are_split(piece_bytes: int) -> None:
    sent = [b"first", b"", b"x" * 40, b"", b"last"]
    data = b"".join(len(frame).to_bytes(4) + frame for frame in sent)
    connection = FrameConnection(40)
    for start in range(0, len(data), piece_bytes):
        connection.data_received(data[start : start + piece_bytes])
    connection.connection_lost(None)
    assert [await connection.receive() for _ in range(6)] == [*sent, None]


@pytest.mark.parametrize("secret", ["", "wrong", SECRET[:-1]])
async def test_process_without_the_secret_is_refused(tmp_path: Path, secret: str) -> None:
    path = tmp_path / "run" / "node.sock"
    async with listening(path) as echo:
        with pytest.raises(Unauthenticated):
            await said(path, secret)
    assert echo.calls == 0


async def test_folder_is_made_for_this_user_alone(tmp_path: Path) -> None:
    async with listening(tmp_path / "run" / "node.sock"):
        assert stat.S_IMODE((tmp_path / "run").stat().st_mode) == 0o700


async def test_folder_open_to_others_is_refused(tmp_path: Path) -> None:
    (tmp_path / "run").mkdir(mode=0o755)
    with pytest.raises(InvalidConfig, match="0700"):
        async with listening(tmp_path / "run" / "node.sock"):
            pass


async def test_folder_that_is_a_link_is_refused(tmp_path: Path) -> None:
    (tmp_path / "theirs").mkdir(mode=0o700)
    (tmp_path / "run").symlink_to(tmp_path / "theirs")
    with pytest.raises(InvalidConfig, match="directory owned by this user"):
        async with listening(tmp_path / "run" / "node.sock"):
            pass


async def test_folder_of_another_user_is_refused(tmp_path: Path) -> None:
    if os.geteuid() != 0:
        pytest.skip("needs root, to give a folder to another user")
    (tmp_path / "run").mkdir(mode=0o700)
    os.chown(tmp_path / "run", 12345, 12345)
    with pytest.raises(InvalidConfig, match="directory owned by this user"):
        async with listening(tmp_path / "run" / "node.sock"):
            pass


async def test_path_too_long_for_a_socket_is_refused_with_the_bound(tmp_path: Path) -> None:
    with pytest.raises(InvalidConfig, match="107-byte limit"):
        async with listening(tmp_path / ("x" * 108) / "node.sock"):
            pass


async def test_socket_left_by_a_dead_process_is_taken_over(tmp_path: Path) -> None:
    path = tmp_path / "run" / "node.sock"
    (tmp_path / "run").mkdir(mode=0o700)
    dead = await asyncio.start_unix_server(lambda _, writer: writer.close(), path)
    dead.close()
    await dead.wait_closed()
    path.touch()
    async with listening(path):
        assert await said(path)


async def test_socket_of_a_living_process_is_not_taken_over(tmp_path: Path) -> None:
    path = tmp_path / "run" / "node.sock"
    async with listening(path):
        with pytest.raises(InvalidConfig, match="in use by another process"):
            async with listening(path):
                pass
        assert await said(path)


async def test_gathered_frames_keep_their_order_and_share_a_write() -> None:
    writes: list[bytes] = []
    transport = mock.Mock(write=writes.append, is_closing=lambda: False)
    transport.writelines = lambda parts: writes.append(b"".join(parts))
    sender, receiver, received = FrameConnection(100), FrameConnection(100), []
    for connection in (sender, receiver):
        connection.connection_made(transport)
    receiver.deliver_to(received.append)
    for frame in (b"1", b"2", b"3"):
        sender.send_gathered(frame, header=b"")
    sender.send(b"4")
    sender.send_gathered(b"5", header=b"")
    await asyncio.sleep(0)
    receiver.data_received(b"".join(writes))
    assert (received, len(writes)) == ([b"1", b"2", b"3", b"4", b"5"], 4)

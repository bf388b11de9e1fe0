"""Whose connection it is, as the kernel tells it of real ones."""

import asyncio
import os

import pytest

from chaos.runner import socket_owners
from chaos.runner.socket_owners import Address, SocketOwners
from molecule.cli.local.cluster_folder import HOST


async def test_a_connection_belongs_to_the_process_that_made_it() -> None:
    taken: asyncio.Queue[tuple[Address, Address]] = asyncio.Queue()

    async def take(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await taken.put((writer.get_extra_info("peername"), writer.get_extra_info("sockname")))
        writer.close()

    server = await asyncio.start_server(take, HOST, 0)
    _, writer = await asyncio.open_connection(*server.sockets[0].getsockname())
    ends = await taken.get()

    ours = {os.getppid(): "parent", os.getpid(): "here"}
    found = SocketOwners(lambda: ours).owner_of(*ends)
    of_others = SocketOwners(lambda: {os.getppid(): "parent"}).owner_of(*ends)
    writer.close()
    server.close()

    assert (found, of_others) == ("here", "")


def test_a_port_without_a_connection_has_no_owner() -> None:
    assert SocketOwners(lambda: {os.getpid(): "here"}).owner_of((HOST, 1), (HOST, 2)) == ""
    assert socket_owners.is_supported()


async def test_a_process_that_was_not_known_is_looked_for_and_not_all_the_time(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(socket_owners, "_inode", lambda _near, _far: 77)
    monkeypatch.setattr(socket_owners, "_holds", lambda pid, _inode: pid == 2)
    asked: list[int] = []

    def processes() -> dict[int, str]:
        asked.append(1)
        return {1: "n1"}

    made = SocketOwners(processes)

    assert [made.owner_of((HOST, 1), (HOST, 2)) for _ in range(3)] == ["", "", ""]
    assert len(asked) == 1

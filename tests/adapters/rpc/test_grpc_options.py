"""A channel follows a peer whose DNS name moves to another address, as a restarted pod's does."""

import asyncio
import socket
from typing import Any

import grpc

from molecule.config import Limits
from molecule.rpc import grpc_options
from tests.ports import free_port

_DEFAULT_RESOLUTION_INTERVAL_S = 30


class NameServer(asyncio.DatagramProtocol):
    """Resolves every name to one IPv4 address."""

    address = ""

    def connection_made(self, transport: Any) -> None:
        self.transport = transport

    def datagram_received(self, data: bytes, addr: Any) -> None:
        question = data[12 : data.index(0, 12) + 5]
        is_ipv4 = question[-4:-2] == b"\0\1"
        header = data[:2] + b"\x81\x80\0\1\0" + bytes([is_ipv4]) + bytes(4)
        record = b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton(self.address)
        self.transport.sendto(header + question + (record if is_ipv4 else b""), addr)


async def test_a_channel_resolves_the_name_again_when_its_peer_moves() -> None:
    port = free_port()
    transport, names = await asyncio.get_running_loop().create_datagram_endpoint(
        NameServer, local_addr=("127.0.0.1", 0)
    )
    target = f"dns://127.0.0.1:{transport.get_extra_info('sockname')[1]}/peer.test.:{port}"
    try:
        async with grpc.aio.insecure_channel(
            target, options=grpc_options.channel_options(Limits())
        ) as channel:
            for address in ("127.0.0.1", "127.0.0.2"):

                async def identify(*_: Any, address: str = address) -> bytes:
                    return address.encode()

                methods = {"Identify": grpc.unary_unary_rpc_method_handler(identify)}
                server = grpc.aio.server(
                    handlers=[grpc.method_handlers_generic_handler("Peer", methods)]
                )
                server.add_insecure_port(f"{address}:{port}")
                await server.start()
                names.address = address
                try:
                    response = await channel.unary_unary("/Peer/Identify")(
                        b"", wait_for_ready=True, timeout=_DEFAULT_RESOLUTION_INTERVAL_S - 5
                    )
                finally:
                    await server.stop(None)
                assert response == address.encode()
                await channel.wait_for_state_change(grpc.ChannelConnectivity.READY)
    finally:
        transport.close()

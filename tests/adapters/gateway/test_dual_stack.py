"""The HTTPS port on the IPv6 wildcard address."""

import asyncio

import httpx2
from starlette.requests import Request
from starlette.responses import PlainTextResponse

from molecule.api import server as api_server
from molecule.config import Limits


async def echo_client_address(scope, receive, send) -> None:
    await PlainTextResponse(Request(scope).client.host)(scope, receive, send)


async def test_both_families_connect_and_keep_their_own_address_form(authority) -> None:
    context = api_server.tls_context(authority.files, setting="http_tls")
    listening = api_server.bind("[::]:0", setting="http")
    port = listening.getsockname()[1]
    server = api_server.create_server(echo_client_address, context, limits=Limits())
    trust = authority.trust()
    trust.check_hostname = False
    async with asyncio.TaskGroup() as group:
        group.create_task(server.serve(sockets=[listening]))
        async with httpx2.AsyncClient(verify=trust, trust_env=False) as client:
            seen = [
                (await client.get(f"https://{host}:{port}/")).text
                for host in ("127.0.0.1", "[::1]")
            ]
        server.stop()
    assert seen == ["127.0.0.1", "::1"]

"""Run a hub, and the site `plant` with a database that the hub cannot reach. This needs root.

The output is like that of `empty_cluster`. The site `depot` is added, but never connects.
"""

import asyncio
import contextlib
import json
import sys
from functools import partial
from pathlib import Path
from subprocess import PIPE
from urllib.parse import urlsplit

from aiohttp import web

from tests.cluster.hybrid.harness import Hybrid
from tests.console import isolated_site, showcase


async def run(root):
    async with contextlib.AsyncExitStack() as stack:
        hybrid = await stack.enter_async_context(Hybrid(root, {}))
        hub, socket = hybrid.hub, str(root / "link")
        connect = partial(asyncio.open_connection, "127.0.0.1", urlsplit(hub.proxy.url).port)
        server = await asyncio.start_unix_server(partial(isolated_site.forward, connect), socket)
        stack.callback(server.close)
        command = ("unshare", "--net", sys.executable, "-m", isolated_site.__name__)
        site = await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE)
        stack.push_async_callback(site.wait)
        stack.callback(site.stdin.close)

        async def ask(message):
            site.stdin.write(json.dumps(message).encode() + b"\n")
            return json.loads(await site.stdout.readline())

        async def run_statements(request):
            return web.json_response(await ask(await request.json()))

        database = await ask({"socket": socket, "token": await hybrid.token("plant")})
        assert _network_of(site.pid) != _network_of("self")
        await hybrid.token("depot")
        for environment, sites in (("dev", ["depot", "plant"]), ("prod", ["plant"])):
            created = await hub.post(
                "/api/v1/environments", {"environment": environment, "kind": "development"}
            )
            assert created.is_success, created.text
            attached = await hub.put(f"/api/v1/environments/{environment}/sites", {"sites": sites})
            assert attached.is_success, attached.text
        application = web.Application()
        application.router.add_post("/control/sql", run_statements)
        description = {
            "context": str(hub.context_file),
            "systems": await showcase.serve(stack, application),
            "database": database,
        }
        print(json.dumps(description), flush=True)  # noqa: T201
        await asyncio.Event().wait()


def _network_of(process):
    return Path(f"/proc/{process}/ns/net").readlink()


if __name__ == "__main__":
    showcase.run_until_interrupted(run)

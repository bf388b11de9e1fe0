"""Run a site and its PostgreSQL server. `hub_with_site` starts this in a new network namespace.

The only way out is a Unix socket to the hub's proxy. After one line that describes the site, each
line of input is a JSON list of SQL statements, and each line of output has their rows.
"""

import asyncio
import contextlib
import json
import subprocess
import sys
from functools import partial

from tests.cluster.hybrid.harness import Member, Spec
from tests.components import postgresql_server
from tests.console import showcase

_POLICY = {
    "allow": ["operate"],
    "per_environment": {"dev": {"allow": ["design"], "share": ["structure"]}},
}


async def forward(connect, reader, writer):
    """Join an accepted connection to a new one."""

    async def copy(source, sink):
        with contextlib.suppress(OSError), contextlib.closing(sink):
            while chunk := await source.read(65_536):
                sink.write(chunk)
                await sink.drain()

    far_reader, far_writer = await connect()
    with contextlib.suppress(asyncio.CancelledError):
        await asyncio.gather(copy(reader, far_writer), copy(far_reader, writer))


def _reply(value):
    print(json.dumps(value), flush=True)  # noqa: T201


async def run(root):
    link = json.loads(await asyncio.to_thread(sys.stdin.readline))
    to_hub = partial(forward, partial(asyncio.open_unix_connection, link["socket"]))
    async with (
        await asyncio.start_server(to_hub, "127.0.0.1", 0) as proxy,
        postgresql_server.running() as database,
        Member(root, "plant", Spec(site=_POLICY)) as site,
    ):
        url = f"http://127.0.0.1:{proxy.sockets[0].getsockname()[1]}"
        (await site.connect(link["token"], proxy=url)).raise_for_status()
        _reply({"port": database.port, "password": postgresql_server.PASSWORD})
        while line := await asyncio.to_thread(sys.stdin.readline):
            _reply(await database.run(*json.loads(line)))


if __name__ == "__main__":
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    showcase.run_until_interrupted(run)

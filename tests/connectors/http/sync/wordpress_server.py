"""Runs Debian's WordPress with its own MariaDB, and with its outgoing requests switched off."""

import asyncio
import json
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

import aiohttp

from tests.connectors import mariadb_server, programs
from tests.ports import free_port

_SCRIPT = str(Path(__file__).with_name("wordpress.php"))
_DEBIAN = Path("/usr/share/wordpress")


class WordPress:
    """The API as the administrator `editor` uses it, and the database behind it."""

    def __init__(self, session, site, password, database_port, program=None):
        self.program = program
        self._session, self._database_port = session, database_port
        self.site, self.password, self._url = site, password, f"{site}/wp-json/wp/v2"
        login = {"auth": {"type": "basic", "user": "editor"}, "credential": "env:WORDPRESS"}
        self.connection = ("http", json.dumps({"base_url": self._url, "tls": "off", **login}))

    async def request(self, method, path, api="wp/v2", /, **body):
        url = f"{self.site}/wp-json/{api}{path}"
        async with self._session.request(method, url, json=body) as response:
            assert response.ok, await response.text()
            return await response.json()

    async def call(self, method, path, **body):
        return (await self.request(method, path, **body)).get("id")

    async def rows(self, *queries):
        found = await mariadb_server.query(self._database_port, *queries)
        return [sorted(rows, key=repr) for rows in found]

    async def comment(self, text):
        query = f"SELECT comment_ID FROM wp_comments WHERE comment_content = '{text}'"
        return f"/comments/{(await self.rows(query))[0][0][0]}"


def is_installed():
    return _DEBIAN.exists() and bool(programs.path_of("php"))


@asynccontextmanager
async def running(folder, wordpress=_DEBIAN):
    """Run a site without posts."""
    async with AsyncExitStack() as stack:
        database, port = await stack.enter_async_context(mariadb_server.running()), free_port()
        site = f"http://127.0.0.1:{port}"
        php = ["env", f"DATABASE=127.0.0.1:{database.port}", f"SITE={site}", f"CODE={wordpress}"]
        php += [f"PASSWORD={mariadb_server.PASSWORD}", "php", "-d", "opcache.enable_cli=1"]
        installer = await asyncio.create_subprocess_exec(
            *php, _SCRIPT, stdout=asyncio.subprocess.PIPE, cwd=folder
        )
        password = (await installer.communicate())[0].decode()
        assert password.isalnum(), password
        command = [*php, "-S", f"127.0.0.1:{port}", _SCRIPT]
        server = programs.Program(command, folder, port, programs.accepts)
        stack.push_async_callback(server.kill)
        await server.start()
        headers = {"Authorization": aiohttp.encode_basic_auth("editor", password)}
        session = await stack.enter_async_context(aiohttp.ClientSession(headers=headers))
        yield WordPress(session, site, password, database.port, server)

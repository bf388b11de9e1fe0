"""Runs a real Odoo on a copy of a prepared database. Run as a module, it prepares that database."""

import asyncio
import os
import shutil
import tempfile
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Any, Final

import aiohttp
import pytest

from tests.components import postgresql_server
from tests.connectors import programs
from tests.ports import free_port
from tests.tidy.source import ROOT

DATABASE: Final = "erp"
_HOME: Final = (ROOT / ".servers" / "odoo").resolve()
_TEMPLATE: Final = _HOME / "template"
_PACKAGES: Final = _HOME / "usr/lib/python3/dist-packages"
_MODULES: Final = "sale_management,stock,account,sale_stock,stock_account,rpc"
_SET_UP: Final = """
import pathlib
admin = env.ref("base.user_admin")
key = env["res.users.apikeys"].with_user(admin).sudo()._generate(None, "tests", None)
pathlib.Path("key").write_text(key)
lockers = env["ir.model"].create({"name": "Locker", "model": "x_locker"})
lockers.field_id = [(0, 0, {"name": "x_floor", "field_description": "Floor", "ttype": "integer"})]
rights = dict.fromkeys(("perm_read", "perm_write", "perm_create", "perm_unlink"), True)
env["ir.model.access"].create({"name": "Lockers", "model_id": lockers.id, **rights})
env["ir.cron"].search([]).active = False
# A template and its variant would otherwise have the same ID, which hides a mix-up.
env.cr.execute("SELECT setval('product_product_id_seq', 100000)")
env.cr.commit()
"""


class Odoo:
    """The administrator's client. `key` is an API key, and `program` can be killed and started."""

    def __init__(
        self,
        session: aiohttp.ClientSession,
        program: programs.Program,
        postgresql: postgresql_server.Server,
    ) -> None:
        self._session, self.program, self.postgresql = session, program, postgresql
        self.url, self.key = f"http://127.0.0.1:{program.port}", (_TEMPLATE / "key").read_text()

    async def call(self, model: str, method: str, /, **arguments: Any) -> Any:
        """Call a public method through the JSON-2 API."""
        headers = {"Authorization": f"Bearer {self.key}", "X-Odoo-Database": DATABASE}
        url = f"{self.url}/json/2/{model}/{method}"
        async with self._session.post(url, json=arguments, headers=headers) as response:
            body = await response.json()
        assert response.ok, f"Odoo refused {model}.{method}: {body['name']}: {body['message']}"
        return body

    async def create(self, model: str, /, **values: Any) -> int:
        return (await self.call(model, "create", vals_list=[values]))[0]

    async def search(self, model: str, fields: str, *domain: Any) -> list[dict[str, Any]]:
        """Return these space-separated fields of the matching records, including archived ones."""
        options = {"order": "id", "load": "", "context": {"active_test": False}}
        return await self.call(
            model, "search_read", domain=domain, fields=fields.split(), **options
        )


def _command(action: str, folder: Path, database_port: int, port: int) -> list[str]:
    addons = [one for one in (_HOME / "usr").glob("*/**/odoo/addons") if any(one.iterdir())]
    settings = {
        "addons_path": ",".join(map(str, addons)),
        "data_dir": folder / "files",
        "db_host": "127.0.0.1",
        "db_port": database_port,
        "db_name": DATABASE,
        "db_user": "tester",
        "db_password": postgresql_server.PASSWORD,
        "http_interface": "127.0.0.1",
        "http_port": port,
        "list_db": False,
        "max_cron_threads": 0,
        "smtp_server": "127.0.0.1",
        "smtp_port": free_port(),  # Nothing listens there, so Odoo sends no mail.
    }
    lines = (f"{name} = {value}\n" for name, value in settings.items())
    (configuration := folder / "odoo.conf").write_text(f"[options]\n{''.join(lines)}")
    python = ["env", "-u", "PYTHONDONTWRITEBYTECODE", f"PYTHONPATH={_PACKAGES}"]
    return [*python, str(_HOME / "venv/bin/python"), "-m", "odoo", action, "-c", str(configuration)]


@asynccontextmanager
async def running(folder: Path) -> AsyncIterator[Odoo]:
    """Run a new company that has a chart of accounts and a warehouse. The log is in `folder`."""
    if not _TEMPLATE.exists():
        pytest.skip("Odoo is not installed; run `./dev servers odoo`")
    async with AsyncExitStack() as stack:
        database = await stack.enter_async_context(
            postgresql_server.running(copy_of=_TEMPLATE / "data", options=("fsync=off",))
        )
        shutil.copytree(_TEMPLATE / "files", folder / "files")
        port = free_port()
        command = _command("server", folder, database.port, port)
        program = programs.Program(command, folder, port, programs.accepts)
        stack.push_async_callback(program.kill)
        await program.start()
        # Odoo's own server closes each connection.
        connector = aiohttp.TCPConnector(force_close=True)
        session = await stack.enter_async_context(aiohttp.ClientSession(connector=connector))
        odoo = Odoo(session, program, database)
        await odoo.call("res.users", "context_get")  # This waits until the modules are loaded.
        yield odoo


async def _prepare_template() -> None:
    folder = Path(tempfile.mkdtemp(dir=_HOME))
    async with postgresql_server.running(options=("fsync=off",)) as database:

        async def run(action: str, *options: str, script: str = "") -> None:
            command = _command(action, folder, database.port, free_port())
            process = await asyncio.create_subprocess_exec(
                *(*programs.DIE_WITH_PARENT, *command, "--log-level=error", *options),
                stdin=asyncio.subprocess.PIPE,
                cwd=folder,
            )
            await process.communicate(script.encode())
            assert process.returncode == os.EX_OK, f"`odoo {action}` has failed"

        await run("server", "--init", _MODULES, "--skip-auto-install", "--stop-after-init")
        await run("shell", script=_SET_UP)
        await database.run("ANALYZE", database=DATABASE)
        await database.stop()
        shutil.copytree(database.folder / "data", folder / "data")
    folder.rename(_TEMPLATE)


if __name__ == "__main__":
    asyncio.run(_prepare_template())

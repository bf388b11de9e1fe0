"""Run pyas2lib as the trading partner PEER of SHOP."""

from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

import aiohttp
import pytest

from molecule.cli.client.polling import poll_until
from tests.connectors import programs
from tests.connectors.as2.identities import make_identity
from tests.ports import free_port

_SERVERS = Path(__file__).parents[3] / ".servers"
_PYTHON = _SERVERS / "pyas2lib" / "bin" / "python"
OPENSSL = _SERVERS / "openssl"


@dataclass
class Peer:
    url: str

    async def log(self):
        async with aiohttp.request("GET", self.url) as response:
            return await response.json(content_type=None)

    async def send(self, url, content, content_type="application/edi-x12", **options):
        """Send with these options of pyas2lib's `Partner`. Return its verdict on the receipt."""
        defaults = {"sign": True, "encrypt": True, "mdn_mode": "SYNC", "mdn_digest_alg": "sha256"}
        order = {"url": url, "content": content.hex(), "content_type": content_type}
        order["options"] = defaults | options
        async with aiohttp.request("POST", f"{self.url}/send", json=order) as response:
            message_id = await response.text()

        async def verdict():
            return (await self.log())["receipts"].get(message_id)

        return await poll_until(verdict, what="the receipt", within_s=60)


@asynccontextmanager
async def running(folder):
    if not _PYTHON.exists() or not OPENSSL.exists():
        pytest.skip("pyas2lib is not installed (./dev servers pyas2lib openssl)")
    (folder / "own.pem").write_text(make_identity("PEER").pem)
    (folder / "partner.pem").write_text(make_identity("SHOP").certificate)
    port, script = free_port(), Path(__file__).with_name("pyas2lib_program.py")
    command = [str(each) for each in (_PYTHON, "-I", script, port, folder, OPENSSL / "lib")]
    program = programs.Program(command, folder, port, programs.accepts)
    try:
        await program.start()
        yield Peer(f"http://127.0.0.1:{port}")
    finally:
        await program.kill()

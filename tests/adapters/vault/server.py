"""A real Vault server in development mode, with a Transit key and an AppRole for the nodes."""

import shutil
from contextlib import asynccontextmanager

import httpx2
import pytest

from tests.connectors.programs import Program
from tests.ports import free_ports

ROOT_TOKEN = "root-for-tests"
POLICY = """
path "transit/encrypt/molecule" { capabilities = ["update"] }
path "transit/decrypt/molecule" { capabilities = ["update"] }
path "secret/data/molecule/*" { capabilities = ["read"] }
"""


class VaultServer:
    def __init__(self, folder, port):
        self.folder, self.address = folder, f"http://127.0.0.1:{port}"

    def call(self, path, body=None, method="POST"):
        headers = {"X-Vault-Token": ROOT_TOKEN}
        url = f"{self.address}/v1/{path}"
        response = httpx2.request(method, url, json=body, headers=headers, trust_env=False)
        assert response.is_success, response.text
        return response.json() if response.content else None

    def put_secret(self, path, **fields):
        self.call(f"secret/data/molecule/{path}", {"data": fields})

    def seal(self):
        self.call("sys/seal")

    def unseal(self):
        printed = (self.folder / "told").read_text()
        self.call("sys/unseal", {"key": printed.split("Unseal Key: ")[1].split()[0]})

    def configure(self):
        self.call("sys/mounts/transit", {"type": "transit"})
        self.call("transit/keys/molecule")
        self.call("sys/policies/acl/molecule", {"policy": POLICY})
        self.call("sys/auth/approle", {"type": "approle"})
        role = "auth/approle/role/molecule"
        self.call(role, {"token_policies": ["molecule"]})
        (self.folder / "secret-id").write_text(self.call(f"{role}/secret-id")["data"]["secret_id"])
        self.settings = {
            "address": self.address,
            "role_id": self.call(f"{role}/role-id", method="GET")["data"]["role_id"],
            "secret_id_file": str(self.folder / "secret-id"),
        }


@asynccontextmanager
async def running_vault(folder):
    """Run a new server, or skip the test if it is not installed."""
    program = shutil.which("vault")
    if program is None:
        pytest.skip("vault is not installed (conda-forge: vault)")
    (port,) = free_ports(1)
    server = VaultServer(folder, port)

    async def is_ready(_port):
        return "Unseal Key: " in (folder / "told").read_text()

    command = [program, "server", "-dev", "-dev-no-store-token", f"-dev-root-token-id={ROOT_TOKEN}"]
    process = Program([*command, f"-dev-listen-address=127.0.0.1:{port}"], folder, port, is_ready)
    try:
        await process.start()
        server.configure()
        yield server
    finally:
        await process.kill()

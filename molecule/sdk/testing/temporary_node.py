"""Run a one-node cluster for a test, through the public command line and REST API."""

import asyncio
import json
import os
import sys
import tempfile
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import httpx2

from molecule.model.codec import lossless_json
from molecule.model.naming import credential_references
from molecule.sdk.testing.assertions import require
from molecule.support import tls_client

ENVIRONMENT: Final = "dev"
_RESPONSE_WITHIN_S: Final = 120


@dataclass(frozen=True, slots=True)
class TemporaryNode:
    """The REST API of a running node."""

    http: httpx2.AsyncClient

    async def call(self, method: str, path: str, body: Any = None, **query: str) -> Any:
        """Return the parsed response. Raises `AssertionError` with the reason of a rejection."""
        content = None if body is None else lossless_json.dumps(body)
        response = await self.http.request(method, path, content=content, params=query)
        answer = response.json()
        if response.is_error:
            findings = [f"{one['where']}: {one['what']}" for one in answer.get("findings", ())]
            raise AssertionError("\n".join(findings) or answer.get("detail") or response.text)
        return answer


@asynccontextmanager
async def temporary_node(secrets: Mapping[str, str]) -> AsyncIterator[TemporaryNode]:
    """Start a node on loopback that has these secrets. Stop it and delete its data afterwards."""
    # A developer's MOLECULE_* variables could point the node at the data of a real one.
    environ = {name: text for name, text in os.environ.items() if not name.startswith("MOLECULE_")}
    credentials = {}
    for reference, secret in secrets.items():
        if reference.startswith("env:"):
            environ[reference.removeprefix("env:")] = secret
        else:
            require(
                credential_references.is_name(reference),
                f"cannot give the node the secret {reference}; use env:NAME or a credential's name",
            )
            credentials[reference] = secret
    with tempfile.TemporaryDirectory(prefix="molecule-test-") as name:
        folder = Path(name)
        try:
            error = await _run(folder, environ, "up", "--nodes=1", "--timing-profile=relaxed")
            require(error is None, f"the node did not start:\n{error}")
            async with _connect(folder) as http:
                node = TemporaryNode(http)
                for reference, secret in credentials.items():
                    path = f"credentials/{ENVIRONMENT}/{reference}"
                    await node.call("PUT", path, {"value": secret})
                yield node
        finally:
            await _run(folder, environ, "down")


async def _run(folder: Path, environ: Mapping[str, str], *arguments: str) -> str | None:
    """Run a `molecule` command, and return its output if it fails."""
    # Processes that outlive the command would keep a pipe open.
    with tempfile.TemporaryFile() as output:
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-P", "-m", "molecule", *arguments, f"--folder={folder}"),
            env=environ,
            stdin=asyncio.subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        )
        try:
            await process.wait()
        except asyncio.CancelledError:
            await process.wait()  # `down` cannot find a node that `up` has yet to start.
            raise
        output.seek(0)
        return output.read().decode(errors="replace") if process.returncode else None


def _connect(folder: Path) -> httpx2.AsyncClient:
    context = json.loads((folder / "context.json").read_bytes())
    token = Path(context["token_file"]).read_text(encoding="ascii").strip()
    return httpx2.AsyncClient(
        base_url=f"{context['urls'][0]}/api/v1/",
        headers={"authorization": f"Bearer {token}", "content-type": "application/json"},
        verify=tls_client.create_context(Path(context["ca"])),
        timeout=_RESPONSE_WITHIN_S,
        trust_env=False,
    )

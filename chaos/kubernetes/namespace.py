"""Run kubectl, Helm and the CLI in the namespace of one run.

Invariant: every command uses the kubeconfig of the run, which holds only the named context.
"""

import asyncio
import contextlib
import json
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from molecule.chaos.cluster_client import ClusterClient, create_http_client
from molecule.chaos.final_state_reader import becomes_ready
from molecule.client import context_file, kubernetes_release

WITHIN_S: Final = 600.0
_POLL_S: Final = 1.0
_FORWARD_S: Final = 60.0
POD_SECURITY: Final = {
    "runAsNonRoot": True,
    "runAsUser": 10001,
    "runAsGroup": 10001,
    "fsGroup": 10001,
    "seccompProfile": {"type": "RuntimeDefault"},
}
CONTAINER_SECURITY: Final = {
    "allowPrivilegeEscalation": False,
    "readOnlyRootFilesystem": True,
    "capabilities": {"drop": ["ALL"]},
}


class OperationFailed(Exception):
    """An operation did not have its expected result."""


@dataclass(frozen=True, slots=True)
class Output:
    """The result of a command."""

    code: int
    stdout: str
    stderr: str


async def run(*command: str, stdin: str = "", check: bool = True) -> Output:
    """Run a command. With `check`, raise `OperationFailed` unless it succeeds."""
    pipe = asyncio.subprocess.PIPE
    process = await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe, stderr=pipe)
    try:
        async with asyncio.timeout(WITHIN_S + 60):
            streams = await process.communicate(stdin.encode())
    except TimeoutError:
        raise OperationFailed(f"{' '.join(command)} did not end") from None
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
    output = Output(process.returncode or 0, *(each.decode(errors="replace") for each in streams))
    if check and output.code:
        text = f"{output.stdout[-1500:]}\n{output.stderr[-1500:]}".strip()
        raise OperationFailed(f"{' '.join(command)} exited with {output.code}: {text}")
    return output


async def wait_for(condition: Callable[[], Awaitable[object]], what: str) -> None:
    """Poll until the condition returns a true value."""
    end_s = time.monotonic() + WITHIN_S
    while not await condition():
        if time.monotonic() > end_s:
            raise OperationFailed(f"waited {WITHIN_S:.0f} s for {what}")
        await asyncio.sleep(_POLL_S)


def expect(is_met: object, problem: str) -> None:
    """Raise `OperationFailed` unless an expectation is met."""
    if not is_met:
        raise OperationFailed(problem)


@dataclass(frozen=True, slots=True)
class Namespace:
    """A namespace that this run has created, and the storage class of its shared volumes."""

    name: str
    shared_storage_class: str = ""

    @property
    def context(self) -> str:
        """The CLI's context for the release in this namespace."""
        return f"kubernetes:{self.name}"

    async def kubectl(self, *words: str, stdin: str = "", check: bool = True) -> Output:
        """Run kubectl."""
        return await run("kubectl", f"--namespace={self.name}", *words, stdin=stdin, check=check)

    async def helm(self, *words: str, stdin: str = "") -> Output:
        """Run Helm."""
        return await run("helm", f"--namespace={self.name}", *words, stdin=stdin)

    async def molecule(self, *words: str, check: bool = True) -> Output:
        """Run the checkout's CLI, as an operator would on a laptop."""
        command = (sys.executable, "-m", "molecule", *words, f"--context={self.context}")
        return await run(*command, check=check)

    async def connect(self, voters: int = 3) -> context_file.Context:
        """Return a context with a forwarded port for at least this many voters."""
        context = await asyncio.to_thread(context_file.load, Path(self.context))
        if len(context.urls) < voters:  # The ports were forwarded for an earlier, smaller cluster.
            kubernetes_release.connect.cache_clear()
            context = await asyncio.to_thread(context_file.load, Path(self.context))
        return context

    @contextlib.asynccontextmanager
    async def api(self, voters: int = 3) -> AsyncIterator[ClusterClient]:
        """Yield a client for the first voters, once each forwarded port reaches its pod."""
        context = await self.connect(voters)
        async with create_http_client(context) as http:
            cluster = ClusterClient(context.urls[:voters], http)
            for url in cluster.urls:
                await becomes_ready(cluster, url, within_s=_FORWARD_S)
            yield cluster

    async def view(self, *words: str) -> Any:
        """Return the JSON output of a CLI command."""
        return json.loads((await self.molecule(*words, "--output=json")).stdout)

    async def items(self, *words: str) -> list[Any]:
        """Return the objects that `kubectl get` lists."""
        listing = await self.kubectl("get", *words, "--output=json")
        return list(json.loads(listing.stdout)["items"])

    async def create(self, kind: str, name: str, spec: Mapping[str, Any], **labels: str) -> None:
        """Create an object of the core API."""
        metadata = {"name": name, "labels": labels}
        manifest = {"apiVersion": "v1", "kind": kind, "metadata": metadata, "spec": spec}
        await self.kubectl("create", "--filename=-", stdin=json.dumps(manifest))

    async def create_shared_claim(self, name: str, **labels: str) -> None:
        """Create a volume claim that several pods can mount."""
        spec: dict[str, Any] = {
            "accessModes": ["ReadWriteMany"],
            "resources": {"requests": {"storage": "2Gi"}},
        }
        if self.shared_storage_class:
            spec["storageClassName"] = self.shared_storage_class
        await self.create("PersistentVolumeClaim", name, spec, **labels)

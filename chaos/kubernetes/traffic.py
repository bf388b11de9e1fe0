"""Control the pod with the shop and the bank, and record its events in a history."""

import asyncio
import contextlib
import json
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any, Final

from chaos.kubernetes.namespace import (
    CONTAINER_SECURITY,
    POD_SECURITY,
    WITHIN_S,
    Namespace,
    OperationFailed,
)
from chaos.kubernetes.release import FILES_CLAIM, NAME, TIMEOUT, Release
from chaos.kubernetes.traffic_pod import BANK_PORT
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.chaos.history.records import Answered, EffectSeen, Invoked, Outcome, Submit

POD: Final = "traffic"
_SCRIPT: Final = Path(__file__).with_name("traffic_pod.py")


class Traffic:
    """The running shop and bank."""

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self._process = process
        self.recorder = HistoryRecorder()
        """The history that receives the events."""
        self.payments: list[str] = []
        """The order of every payment in the whole run."""
        self._operations: dict[str, int] = {}
        self._is_idle = asyncio.Event()

    @contextlib.asynccontextmanager
    async def sending(self, release: Release, prefix: str) -> AsyncIterator[None]:
        """Send orders, and wait for their responses at the end."""
        host = f"{NAME}.{release.namespace.name}.svc.cluster.local"
        ca = await release.ca()
        await self._wait_until_idle()
        self._is_idle.clear()
        self._command({"host": host, "ca": ca, "prefix": prefix})
        try:
            yield
        finally:
            self._command({})
            await self._wait_until_idle()

    async def record_events(self) -> None:
        """Record events until the pod's output ends."""
        if self._process.stdout is not None:
            async for line in self._process.stdout:
                self.record(json.loads(line))

    def record(self, event: Any) -> None:
        """Add one event of the pod to the history."""
        order = event.get("order", "")
        match event["event"]:
            case "listening" | "stopped":
                self._is_idle.set()
            case "sent":
                number = self._operations[order] = len(self._operations) + 1
                key = f"prod/{event['process']}/{order}"  # as a listener stores it
                ask = Submit(process=event["process"], idempotency_key=key, about=order)
                self.recorder.add(Invoked, operation=number, client=order, ask=ask)
            case "answered":
                self.recorder.add(Answered, operation=self._operations[order], **_outcome(event))
            case "paid":
                self.payments.append(order)
                names = {"effect_key": order, "about": order, "origin": "", "digest": ""}
                self.recorder.add(EffectSeen, target="bank", step="charge", applied=True, **names)

    def _command(self, command: dict[str, str]) -> None:
        if self._process.stdin is not None:
            self._process.stdin.write(f"{json.dumps(command)}\n".encode())

    async def _wait_until_idle(self) -> None:
        try:
            await asyncio.wait_for(self._is_idle.wait(), WITHIN_S)
        except TimeoutError:
            raise OperationFailed(f"the pod {POD} does not respond") from None


def _outcome(response: Any) -> dict[str, Any]:
    if 200 <= response["status"] < 300 and response["execution"]:
        return {"outcome": Outcome.OK, "execution": response["execution"]}
    return {"outcome": Outcome.UNKNOWN, "code": f"{response['status']} {response['body']}"}


@contextlib.asynccontextmanager
async def running(namespace: Namespace, image: str) -> AsyncIterator[Traffic]:
    """Start the pod, with the Service `bank` and the volume that it shares with the nodes."""
    await namespace.create_shared_claim(FILES_CLAIM)
    container = {
        "name": POD,
        "image": image,
        "command": ["python", "-c", "import signal; signal.pause()"],
        "securityContext": CONTAINER_SECURITY,
        "volumeMounts": [{"name": "files", "mountPath": "/files"}],
        "resources": {"requests": {"cpu": "100m"}},
    }
    pod = {
        "containers": [container],
        "securityContext": POD_SECURITY,
        "terminationGracePeriodSeconds": 0,
        "volumes": [{"name": "files", "persistentVolumeClaim": {"claimName": FILES_CLAIM}}],
    }
    await namespace.create("Pod", POD, pod, app=POD)
    service = {"selector": {"app": POD}, "ports": [{"port": BANK_PORT}]}
    await namespace.create("Service", "bank", service)
    await namespace.kubectl("wait", "--for=condition=Ready", f"pod/{POD}", TIMEOUT)
    process = await asyncio.create_subprocess_exec(
        *("kubectl", f"--namespace={namespace.name}", "exec", "--stdin", POD, "--"),
        *("python", "-c", _SCRIPT.read_text(encoding="utf-8")),
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
    )
    traffic = Traffic(process)
    async with asyncio.TaskGroup() as group:
        group.create_task(traffic.record_events())
        try:
            yield traffic
        finally:
            with contextlib.suppress(ProcessLookupError):
                process.kill()
            await process.wait()

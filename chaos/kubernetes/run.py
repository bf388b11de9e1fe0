"""Perform operations under traffic, and check the history of each with the shared checker."""

import asyncio
import contextlib
import json
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Final

from chaos.checks import kubernetes as checks
from chaos.kubernetes import traffic as traffic_pod
from chaos.kubernetes.images import Images
from chaos.kubernetes.namespace import Namespace, OperationFailed, run
from chaos.kubernetes.operation import Operation, Requests
from chaos.kubernetes.release import Release
from chaos.kubernetes.traffic import Traffic
from molecule.chaos.checks import checker
from molecule.chaos.final_state_reader import ENDED_WITHIN_S, read_all
from molecule.chaos.history.header import Header
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.chaos.history.records import FaultBegan, FaultConfirmed, FaultEnded, Phase, PhaseBegan

_WARM_UP_S: Final = 2.0
_CALM_S: Final = 4.0
_EXCUSED: Final = {Requests.WAITING_MAY_FAIL: ("pay-now",), Requests.MAY_FAIL: ("pay-now", "pay")}
"""The processes whose requests may fail."""
_POD_SECURITY_LABEL: Final = "pod-security.kubernetes.io/enforce=restricted"


@dataclass(slots=True)
class Result:
    """The outcome of one operation. It has passed if it has no problems."""

    operation: str
    observed: str = ""
    seconds: int = 0
    sent: int = 0
    failed: int = 0
    problems: list[str] = field(default_factory=list)


async def execute(
    namespace: Namespace,
    images: Images,
    operations: Sequence[Operation],
    out: Path,
    report: Callable[[Result], None],
) -> list[Result]:
    """Perform the operations in a new namespace. Histories and pod logs go to `out`."""
    results = []
    image = f"{images.repository}:{images.current}"
    async with _created(namespace), traffic_pod.running(namespace, image) as traffic:
        release = Release(namespace, images)
        for number, operation in enumerate(operations, start=1):
            result = Result(operation.name)
            folder = out / f"{number:02}-{operation.name}"
            folder.mkdir()
            try:
                await operation.prepare(release)
                await _perform(operation, release, traffic, result, folder)
            except OperationFailed as error:
                result.problems.append(str(error))
                release.is_serving = False  # The next operation starts with a new cluster.
            # A restore or a late retry could repeat the payment of an earlier operation.
            doubled = [order for order, count in Counter(traffic.payments).items() if count > 1]
            if doubled:
                result.problems.append(f"orders were paid twice in this run: {doubled[:10]}")
            if result.problems:
                await _save_logs(namespace, folder)
            results.append(result)
            report(result)
    return results


@contextlib.asynccontextmanager
async def _created(namespace: Namespace) -> AsyncIterator[None]:
    await run("kubectl", "create", "namespace", namespace.name)
    try:
        await run("kubectl", "label", "namespace", namespace.name, _POD_SECURITY_LABEL)
        await run(
            "kubectl", "wait", f"-n{namespace.name}", "--for=create", "serviceaccount/default"
        )
        yield
    finally:
        await run("kubectl", "delete", "namespace", namespace.name, "--wait=false")


async def _perform(
    operation: Operation, release: Release, traffic: Traffic, result: Result, folder: Path
) -> None:
    async def perform() -> None:
        started_s = time.monotonic()
        result.observed = await operation.perform(release)
        result.seconds = round(time.monotonic() - started_s)

    if operation.requests in (Requests.NEVER, Requests.AFTERWARDS):
        await perform()
    if operation.requests is Requests.NEVER:
        return
    voters = tuple(await release.pods())
    with (folder / "history.jsonl").open("w", encoding="utf-8") as file:
        recorder = traffic.recorder = HistoryRecorder(file)
        try:
            recorder.add(Header, writer="command", seed=0, nodes=voters, voters=voters)
            async with traffic.sending(release, folder.name):
                await asyncio.sleep(_WARM_UP_S)
                recorder.add(PhaseBegan, phase=Phase.FAULTS)
                recorder.add(FaultBegan, fault=1, fault_kind=operation.name, nodes=voters)
                if operation.requests is not Requests.AFTERWARDS:
                    await perform()
                recorder.add(FaultConfirmed, fault=1, evidence={"observed": result.observed})
                recorder.add(FaultEnded, fault=1)
                recorder.add(PhaseBegan, phase=Phase.CALM)
                await asyncio.sleep(_CALM_S)
            recorder.add(PhaseBegan, phase=Phase.FINAL)
            async with release.namespace.api(len(voters)) as cluster:
                await read_all(cluster, recorder, voters, ended_within_s=ENDED_WITHIN_S)
        finally:
            traffic.recorder = HistoryRecorder()
        recorder.close()
    _check(recorder, result, operation.requests)
    doctor = await release.namespace.molecule("doctor", "--output=json", check=False)
    (folder / "doctor.json").write_text(doctor.stdout, encoding="utf-8")
    if doctor.code:
        findings = json.loads(doctor.stdout)["items"] if doctor.stdout else []
        faults = [
            f"{each['about']}: {each['told']}" for each in findings if each["level"] == "fault"
        ]
        result.problems += [f"doctor: {fault}" for fault in faults or [doctor.stderr]]


def _check(recorder: HistoryRecorder, result: Result, requests: Requests) -> None:
    history = recorder.history()
    failed_requests = partial(checks.failed_requests, excused=_EXCUSED.get(requests, ()))
    extra = (checks.payment_violations, failed_requests)
    verdict = checker.check_history(history, extra_checks=extra)
    result.sent = len(history.submissions)
    result.failed = sum(not operation.is_ok for _, operation in history.submissions)
    result.problems += [*map(str, verdict.violations), *map(str, verdict.coverage_gaps)]


async def _save_logs(namespace: Namespace, folder: Path) -> None:
    events = await namespace.kubectl("get", "events", "--sort-by=.lastTimestamp", check=False)
    (folder / "events.log").write_text(events.stdout, encoding="utf-8")
    for pod in await namespace.items("pods"):
        name = pod["metadata"]["name"]
        log = await namespace.kubectl("logs", name, "--all-containers", check=False)
        (folder / f"{name}.log").write_text(log.stdout + log.stderr, encoding="utf-8")

"""A run counts payments at the recording target, and fails if one is lost or doubled."""

import asyncio
import contextlib
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import httpx2
import pytest

from molecule.chaos.checks.checker import check_history
from molecule.chaos.cluster_client import ClusterClient, Submission, WorkloadClients
from molecule.chaos.history import records as r
from molecule.chaos.history.header import Header
from molecule.chaos.history.queries import History
from molecule.chaos.history.record_base import Record
from molecule.chaos.history.recorder import HistoryRecorder
from molecule.chaos.recording_target import RecordingTarget
from molecule.chaos.report.html_report import render_page
from molecule.chaos.report.report_data import build_report_data
from molecule.chaos.restore_drill import isolated_environment
from molecule.model.runtime.execution_states import ExecutionState
from tests.unit.chaos.histories import RunBuilder, changed, good

Change = Callable[[Record], Record | None]
PAYMENTS = [("payment", f"i{n}") for n in range(11)] + [("fee", f"k{n}") for n in range(12)]


def paying(record: Record) -> Record:
    """Give the run a target, and each submission an invoice. `k11` repeats the first one."""
    if isinstance(record, Header):
        return record.model_copy(update={"target": "bank:1"})
    if isinstance(record, r.Invoked) and isinstance(record.ask, r.Submit):
        ask = record.ask.model_copy(
            update={"about": f"i{int(record.ask.idempotency_key[1:]) % 11}"}
        )
        return record.model_copy(update={"ask": ask})
    return record


async def report_after(
    payments: list[tuple[str, str]], change: Change = lambda record: record
) -> dict[str, Any]:
    """Send payments to a real target, and report on a run whose executions all completed."""
    recorder = HistoryRecorder()
    with contextlib.closing(RecordingTarget("127.0.0.1")) as target:
        async with (
            target.serving(recorder),
            httpx2.AsyncClient(trust_env=False, verify=False) as http,
        ):
            await asyncio.gather(*(http.post("/".join((target.url, *one))) for one in payments))
    return report_of(changed(change, records=[*map(paying, good()), *recorder.records]))


def report_of(history: History) -> dict[str, Any]:
    return build_report_data(history, check_history(history))


def results(report: dict[str, Any]) -> dict[str, str]:
    return {one["guarantee"]: one["result"] for one in report["guarantees"]}


def counts(report: dict[str, Any], name: str) -> dict[str, int]:
    return {one["step"]: one[name] for one in report["effects"]}


async def test_with_each_payment_made_once_all_guarantees_held() -> None:
    report = await report_after([*PAYMENTS, ("fee", "of-an-earlier-run")])
    assert (report["verdict"], set(results(report).values())) == ("kept", {"held"})
    assert counts(report, "received") == {"payment": 11, "fee": 12}
    assert counts(report, "expected") == {"payment": 10, "fee": 11}, "k6 was not acknowledged"


@pytest.mark.parametrize(
    ("payment", "guarantee"), [(("payment", "i3"), "once_per"), (("fee", "k3"), "once")]
)
@pytest.mark.parametrize("fault", ["doubled", "lost"])
async def test_a_doubled_or_lost_payment_fails_the_run(
    fault: str, payment: tuple[str, str], guarantee: str
) -> None:
    others = [one for one in PAYMENTS if one != payment]
    report = await report_after([*others, payment, payment] if fault == "doubled" else others)
    assert report["verdict"] == "broken"
    assert counts(report, fault) == {"payment": 0, "fee": 0} | {payment[0]: 1}
    assert [name for name, result in results(report).items() if result != "held"] == [guarantee]
    assert f"{fault}: {payment[1]}" in render_page(report)


async def test_a_payment_for_a_rejected_submission_fails_the_run() -> None:
    def reject(record: Record) -> Record | None:
        if isinstance(record, r.Answered) and record.outcome is r.Outcome.UNKNOWN:
            return record.model_copy(update={"outcome": r.Outcome.REFUSED})
        return record

    report = await report_after(PAYMENTS, reject)
    assert counts(report, "unrequested") == {"payment": 1, "fee": 1}
    assert results(report)["once"] == "violated"


async def test_an_execution_that_failed_without_paying_proves_nothing() -> None:
    def fail(record: Record) -> Record:
        is_third = isinstance(record, r.Ending) and record.execution == "e-k3"
        return record.model_copy(update={"state": ExecutionState.FAILED}) if is_third else record

    report = await report_after([one for one in PAYMENTS if one != ("fee", "k3")], fail)
    assert (report["verdict"], counts(report, "unsettled")["fee"]) == ("proves nothing", 1)
    assert set(results(report).values()) == {"inconclusive"}


def test_a_run_without_a_target_claims_nothing_about_effects() -> None:
    report = report_of(changed(lambda record: record))
    assert (report["verdict"], report["effects"]) == ("kept", [])
    assert list(results(report).values()) == ["held", "held", "not checked", "not checked"]


@pytest.mark.parametrize(
    ("state", "verdict"),
    [(ExecutionState.COMPLETED, "kept"), (ExecutionState.IN_DOUBT, "proves nothing")],
)
def test_a_drill_needs_the_resent_work_to_complete(state: ExecutionState, verdict: str) -> None:
    builder = RunBuilder()
    builder.add(Header, writer="command", is_drill=True, seed=0, nodes=("n1",), target="bank:1")
    for number in range(12):
        builder.submit(f"k{number}")
    builder.add(r.FaultBegan, fault=1, fault_kind="restore", nodes=("n1",))
    builder.add(r.FaultConfirmed, fault=1, evidence={"executions_forgotten": 1})
    builder.add(r.FaultEnded, fault=1)
    builder.add(r.PhaseBegan, phase=r.Phase.CALM)
    builder.submit("k1", execution="again")
    builder.add(r.Ending, node="n1", execution="again", state=state)
    seen = dict.fromkeys(("target", "effect_key", "origin", "digest"), "")
    for step, about in PAYMENTS:
        builder.add(r.EffectSeen, step=step, about=about, applied=True, **seen)

    report = report_of(changed(paying, records=builder.records))

    assert report["verdict"] == verdict
    assert list(results(report)) == ["once after a restore", "once_per after a restore"]
    assert "Outage" not in render_page(report)


def test_no_setting_of_the_user_reaches_the_drill() -> None:
    environ = {
        "PATH": "/bin",
        "MOLECULE_DATA": "/live",
        "MOLECULE_CONTEXT": "/live.json",
        "MOLECULE_BACKUP__TO": "/live-backups",
        "HTTP_PROXY": "a proxy",
    }
    assert isolated_environment(environ, Path("/drill")) == {
        "PATH": "/bin",
        "MOLECULE_BACKUP__TO": "/drill",
        "MOLECULE_BACKUP__LOG_EVERY_MS": "0",
    }


async def test_a_frozen_node_holds_up_no_submission_to_the_others() -> None:
    stopping, invoices = asyncio.Event(), []

    async def answer(request: httpx2.Request) -> httpx2.Response:
        if request.url.host == "frozen":
            await stopping.wait()
            raise httpx2.ReadTimeout("frozen")
        invoices.append(json.loads(request.content)["input"]["invoice"])
        if len(invoices) == 30:
            stopping.set()
        return httpx2.Response(202, json={"execution": "e", "state": "PENDING"})

    async with (
        asyncio.timeout(60),
        httpx2.AsyncClient(transport=httpx2.MockTransport(answer)) as http,
    ):
        cluster = ClusterClient(("https://a", "https://frozen", "https://c"), http)
        work = Submission("p", "e", pays=True)
        await WorkloadClients(cluster, HistoryRecorder(), work, stopping, every_s=0.001).run()

    assert 15 <= len(set(invoices)) < 30, "some invoices are submitted again"

"""Build valid histories of `molecule chaos`, and plant violations in them."""

from collections.abc import Callable, Sequence
from typing import Any

from molecule.chaos.history import records as r
from molecule.chaos.history.header import Header
from molecule.chaos.history.queries import History
from molecule.chaos.history.record_base import Record
from molecule.chaos.history.records import Outcome, Phase
from molecule.model.runtime.execution_states import ExecutionState

URLS = ("https://a", "https://b")
_STEP_US = 100_000


def submission(key: str) -> r.Submit:
    """Return the request that `molecule chaos` records for an idempotency key."""
    return r.Submit(process="p", idempotency_key=key)


class RunBuilder:
    """Collects records that are a tenth of a second apart."""

    def __init__(self) -> None:
        self.records: list[Record] = []
        self._operations = 0

    def add(self, kind: type[Record], **fields: Any) -> None:
        at_us = len(self.records) * _STEP_US
        self.records.append(kind(at_us=at_us, wall_ms=at_us // 1000, **fields))

    def submit(self, key: str, outcome: Outcome = Outcome.OK, execution: str = "") -> None:
        self._operations += 1
        number = self._operations
        self.add(r.Invoked, operation=number, client="c1", url=URLS[0], ask=submission(key))
        execution_id = execution or f"e-{key}" if outcome is Outcome.OK else ""
        self.add(r.Answered, operation=number, outcome=outcome, execution=execution_id)

    def close(self, **fields: Any) -> History:
        self.add(r.Closed, records=len(self.records), **fields)
        return History.from_records(self.records)


def begin(builder: RunBuilder, *, faults: Sequence[str] = ("kill",)) -> None:
    """Add the header and the submissions before the first fault."""
    builder.add(
        Header,
        writer="command",
        seed=7,
        software="0.1",
        cluster="staging",
        nodes=("n1", "n2"),
        voters=("n1", "n2"),
        process="p",
        environment="e",
        minutes=1.0,
        kinds=tuple(faults),
        kinds_demanded=tuple(faults),
    )
    for number in range(6):
        builder.submit(f"k{number}")
    builder.add(r.PhaseBegan, phase=Phase.FAULTS)


def inject_fault(builder: RunBuilder, **fields: Any) -> None:
    """Add one confirmed and healed fault, followed by submissions."""
    began: dict[str, Any] = {
        "fault": 1,
        "fault_kind": "kill",
        "aim": "leader",
        "nodes": ("n1",),
        "means": "processes",
    }
    builder.add(r.FaultBegan, **(began | fields))
    builder.submit("k6", Outcome.UNKNOWN)
    builder.add(r.FaultConfirmed, fault=1, evidence={"processes_left": 0})
    builder.add(r.FaultEnded, fault=1)
    for number in range(7, 12):
        builder.submit(f"k{number}")


def finish(builder: RunBuilder) -> None:
    """Add the final reads of a healthy cluster. `k6` ran although its response was lost."""
    builder.add(r.PhaseBegan, phase=Phase.CALM)
    builder.add(r.PhaseBegan, phase=Phase.FINAL)
    for url in URLS:
        builder.add(r.Probed, node=url, answered=True)
    for node in ("n1", "n2"):
        builder.add(r.NodeSeen, node=node, up=True)
    for number in range(12):
        for url in URLS if number != 6 else ():
            state = ExecutionState.COMPLETED
            builder.add(r.Ending, node=url, execution=f"e-k{number}", state=state, reason="done")
        builder.add(r.KeyRead, idempotency_key=f"k{number}", executions=(f"e-k{number}",))
    for url in URLS:
        builder.add(
            r.Books,
            node=url,
            accepted=12,
            completed=12,
            failed=0,
            cancelled=0,
            active=0,
            parked=0,
        )


def good() -> list[Record]:
    """Return the records of a valid history, without the closing record."""
    builder = RunBuilder()
    begin(builder)
    inject_fault(builder)
    finish(builder)
    return builder.records


def changed(
    change: Callable[[Record], Record | None], *, records: list[Record] | None = None
) -> History:
    """Return the valid history with `change` applied; None removes a record."""
    builder = RunBuilder()
    kept = (change(record) for record in (records or good()))
    builder.records = [record for record in kept if record is not None]
    return builder.close()


def with_records(*more: tuple[type[Record], dict[str, Any]]) -> History:
    """Return the valid history with more records appended."""
    builder = RunBuilder()
    builder.records = good()
    for kind, fields in more:
        builder.add(kind, **fields)
    return builder.close()

"""Compare the balance, the traces and the stores of a node with the targets."""

import contextlib
import sqlite3
from datetime import UTC, datetime
from unittest import mock

from molecule.node.queries.executions import balances
from tests.generated.operator.sources import person


async def check_balance(plan, node, targets, *, by_hand):
    """Check that each row of an appending target was counted as delivered once."""
    # The query's range follows the real date, while the node's clock is years earlier.
    today = datetime.fromtimestamp(node.node.state.time_ms / 1000, UTC).date().isoformat()
    with mock.patch.object(balances, "DAYS_KEPT", 100_000):
        days = (await node.read("balances", until=today))["items"]
    assert days or not node.checkpointed, f"the balance has no day up to {today}"
    for day in days:
        assert not day["totals"]["unexplained"], f"the balance is unexplained: {day['totals']}"
        for name in {"pay", "ledger"}.intersection(plan.writes) - by_hand:
            counted = sum(
                one["delivered"] for one in day["lines"] if one["step"] == plan.path(name)
            )
            stored = len(targets.rows(name))
            # An execution that is cancelled before its first checkpoint reports no counts.
            is_right = counted <= stored if day["totals"]["uncounted"] else counted == stored
            assert is_right, f"the balance has {counted} of {stored} rows in {name}"


async def check_trace(plan, node, targets, id_, *, is_repaired):
    """Check that a trace claims no delivery that is missing, and no failure that was repaired."""
    journeys = (await node.read("records", **{"track.person": person(id_)}))["items"]
    outcomes = [one["outcome"] for one in journeys]
    # Without a checkpoint, an execution is found only by its first document.
    cancelled = (await node.read("executions", state="CANCELLED"))["items"]
    unrecorded = len({one["id"] for one in cancelled} - node.checkpointed)
    for name in {"pay", "ledger"}.intersection(plan.writes):
        stored = sum(row[0] == id_ for row in targets.rows(name))
        problem = f"row {id_} is traced as {outcomes}, and is in {name} {stored} times"
        assert outcomes.count("delivered") <= stored <= len(outcomes) + unrecorded, problem
        # SQLite does not report which keys of a batch a deletion has matched.
        sent = outcomes.count("delivered") + outcomes.count("unconfirmed")
        assert not is_repaired or sent == stored, problem


async def check_erased(node, folder, id_):
    """Check the rows of the flushed state store, and the documents that they refer to."""
    value = person(id_)
    with contextlib.closing(sqlite3.connect(folder / "state.db")) as database:
        for (table,) in database.execute("SELECT name FROM sqlite_master WHERE type = 'table'"):
            for row in database.execute(f"SELECT * FROM {table}"):
                assert value not in repr(row), f"{value} is still in {table}: {row}"
    for digest in node.node.state.documents:
        content = await node.node.payloads.get(digest)
        assert value.encode() not in content, f"{value} is still in a document: {content}"

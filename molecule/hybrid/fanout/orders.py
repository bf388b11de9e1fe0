"""Describe the order of each kind of page, so that the pages of several clusters can be merged."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from operator import itemgetter
from typing import Final

from molecule.hybrid.fanout.replies import Json
from molecule.model.responses.approvals import ApprovalPage
from molecule.model.responses.bulk_actions import BulkItemPage, BulkPage
from molecule.model.responses.data_movement.syncs import SyncListPage
from molecule.model.responses.dead_letters import DeadLetterPage
from molecule.model.responses.executions import ExecutionPage
from molecule.model.responses.notification_routes import RoutePage
from molecule.model.responses.queues_and_tables import QueuePage
from molecule.model.runtime.execution_states import TERMINAL
from molecule.model.schemas.tables import TablePage

Key = tuple[str, int]


@dataclass(frozen=True, slots=True)
class Order:
    """The order in which each cluster lists its rows."""

    key: Callable[[Json], Key]
    identity: Callable[[Json], object]
    """Returns the values that identify a row for as long as it keeps its position."""
    descending: bool = False


def _by_time(field: str, *, descending: bool) -> Order:
    return Order(lambda row: ("", int(row.get(field) or 0)), itemgetter("id"), descending)


def _by_name(field: str) -> Order:
    return Order(
        lambda row: (f"{row['environment']} {row[field]}", 0), itemgetter("environment", field)
    )


_ORDERS: Final[Mapping[type | None, Order]] = {
    DeadLetterPage: _by_time("at_ms", descending=True),
    ApprovalPage: _by_time("asked_at_ms", descending=False),
    BulkPage: _by_time("begun_at_ms", descending=True),
    BulkItemPage: Order(lambda _row: ("", 0), itemgetter("item")),
    QueuePage: _by_name("queue"),
    TablePage: _by_name("table"),
    RoutePage: _by_name("route"),
    SyncListPage: _by_name("process"),
}


def order_of(model: type | None, query: Mapping[str, str], now_ms: int) -> Order | None:
    """Return the order of a response model's rows, or None if it is not a page to merge."""
    if model is not ExecutionPage:
        return _ORDERS.get(model)
    sort = query.get("sort", "")
    field = sort.removeprefix("-")

    def key(row: Json) -> Key:
        accepted_ms = int(row["accepted_at_ms"])
        # A list's rows have no `ended_at_ms`. The end is an execution's last change.
        ended_ms = int(row["changed_at_ms"]) if row["state"] in TERMINAL else 0
        match field:
            case "":
                return ("finished", ended_ms) if ended_ms else ("unfinished", accepted_ms)
            case "accepted":
                return "", accepted_ms
            case "ended":
                return "", ended_ms or now_ms
            case "duration":
                return "", (ended_ms or now_ms) - accepted_ms
            case _:
                return str(row[field]), 0

    def identity(row: Json) -> object:
        if field in ("accepted", "process", "environment"):
            return row["id"]
        return row["id"], row["state"] if field == "state" else row["state"] in TERMINAL

    return Order(key, identity, descending=not sort or sort.startswith("-"))

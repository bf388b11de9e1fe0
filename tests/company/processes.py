"""Generate a company's processes from a seed, and compute the result that each must deliver.

Invariant: with the same seed, a smaller company is a prefix of a larger one.
"""

import itertools
import json
import random
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Any, Final, NamedTuple, assert_never

ENVIRONMENTS: Final = ("production", "staging", "development")
DEFAULT_SIZE: Final = 2_000
REPLICATED_TABLE: Final = "stock"
EXECUTION_HEADER: Final = "x-execution"


class Kind(StrEnum):
    API = "api"
    WEBHOOK = "webhook"
    SCHEDULE = "schedule"
    FILE = "file"
    SFTP = "sftp"
    BROKER = "broker"
    PAYMENT = "payment"
    LOAD = "load"
    REPLICATION = "replication"


_PERCENT: Final = {
    Kind.API: 25,
    Kind.WEBHOOK: 22,
    Kind.SCHEDULE: 20,
    Kind.FILE: 10,
    Kind.SFTP: 5,
    Kind.BROKER: 10,
    Kind.PAYMENT: 5,
    Kind.LOAD: 3,
}
SIZE_MIN: Final = 1 + len(_PERCENT) * len(ENVIRONMENTS)
"""The replication, and one process of each other kind in each environment."""


class Record(NamedTuple):
    """One input document. Its key identifies its result at the target."""

    key: str
    name: str
    quantity: int


_FORMULAS: Final[Mapping[str, Callable[[Record, int], object]]] = {
    '$uppercase(name) & "-{}"': lambda record, n: f"{record.name.upper()}-{n}",
    "$number(quantity) * {}": lambda record, n: record.quantity * n,
    "$length(name) + {}": lambda record, n: len(record.name) + n,
    '$number(quantity) > {} ? "bulk" : name': (
        lambda record, n: "bulk" if record.quantity > n else record.name
    ),
    '"{}/" & $substring(name, 0, 4)': lambda record, n: f"{n}/{record.name[:4]}",
}
"""Expressions with a place for a constant, and the same calculation in Python."""


@dataclass(frozen=True, slots=True)
class Process:
    name: str
    environment: str
    kind: Kind
    formulas: tuple[tuple[str, int], ...]
    prefers_database: bool
    """Whether results go to a table instead of the partner, if the kind allows both."""
    period_minutes: int | None
    """The period of a schedule. With None, the schedule fires only on leap days."""
    revision: int = 1
    """A number in each result, which shows the version that computed it."""

    def values_for(self, record: Record) -> dict[str, object]:
        return {
            f"field_{number}": _FORMULAS[formula](record, constant)
            for number, (formula, constant) in enumerate(self.formulas)
        }

    def scheduled_record(self, minute: int) -> Record | None:
        """Return the input of the firing that is due in this minute since the epoch, if any."""
        if self.kind != Kind.SCHEDULE or not self.period_minutes or minute % self.period_minutes:
            return None
        return Record(str(minute), self.name, minute % 1_000)

    def source(self) -> str:
        return process_file(self.name, self._trigger(), self._steps())

    def _trigger(self) -> dict[str, Any]:
        match self.kind:
            case Kind.API:
                route = {"method": "GET", "path": f"/{self.name}/{{key}}"}
                return {"type": "http.listen", **route, "result": "one"}
            case Kind.WEBHOOK | Kind.PAYMENT:
                return {"type": "http.listen", "path": f"/{self.name}", "reply": "accepted"}
            case Kind.SCHEDULE:
                cron = f"*/{self.period_minutes} * * * *" if self.period_minutes else "0 0 29 2 *"
                return {"type": "schedule", "cron": cron, "missed": "all"}
            case Kind.FILE | Kind.SFTP:
                return {
                    "type": f"{self.kind}.watch",
                    "connection": f"{self.kind}-inbox",
                    "pattern": f"{self.name}-*.csv",
                    "after": {"completed": {"move": "done/"}, "failed": {"move": "failed/"}},
                }
            case Kind.BROKER:
                subject = f"{self.environment}.{self.name}"
                return {"type": "nats", "connection": "bus", "subject": subject}
            case Kind.LOAD:
                return {"type": "manual"}
            case Kind.REPLICATION:
                source = {"connection": "erp", "tables": [REPLICATED_TABLE]}
                return {"type": "sql.replicate", **source, "method": "cdc"}
            case _:
                assert_never(self.kind)

    def _steps(self) -> list[dict[str, Any]]:
        deliver = _INSERT if self.prefers_database else _PUT
        match self.kind:
            case Kind.API:
                return [_LOOK_UP, self._map()]
            case Kind.PAYMENT:
                return [self._map(), _PAY]
            case Kind.SCHEDULE:
                minute = "$floor($toMillis($trigger.nominal) / 60000)"
                record = {
                    "key": f"$string({minute})",
                    "name": f'"{self.name}"',
                    "quantity": f"{minute} % 1000",
                }
                return [step("due", "map", to=record), self._map(), deliver]
            case Kind.LOAD:
                read = step("read", "file.read", connection="exports", path="${file}", format="csv")
                return [read, self._map(), _INSERT]
            case Kind.REPLICATION:
                return [
                    step("read", "sql.extract", connection="erp"),
                    step("write", "delta.write", connection="lake"),
                ]
            case _:
                return [self._map(), deliver]

    def _map(self) -> dict[str, Any]:
        identity = {"process": f'"{self.name}"', "key": "key", "revision": str(self.revision)}
        fields = {
            f"field_{number}": formula.format(constant)
            for number, (formula, constant) in enumerate(self.formulas)
        }
        return step("shape", "map", to={**identity, "fields": fields})


def step(id_: str, type_: str, **settings: Any) -> dict[str, Any]:
    return {"id": id_, "type": type_, **settings}


def process_file(name: str, trigger: Mapping[str, Any], steps: list[dict[str, Any]]) -> str:
    header = {"molecule": 2, "process": name, "owner": "integration@example.com"}
    return json.dumps({**header, "trigger": trigger, "steps": steps})


_LOOK_UP: Final = step(
    "find",
    "sql.query",
    connection="erp",
    statement="SELECT key, name, quantity FROM customers WHERE key = :key",
    parameters={"key": "$trigger.path.key"},
)
_INSERT: Final = step("store", "sql.insert", connection="erp", table="results", exactly_once=True)
_PUT: Final = step(
    "send",
    "http.request",
    connection="partner",
    method="PUT",
    path="/results/${process}/${key}",
    headers={EXECUTION_HEADER: "${$execution.id}"},
)
_PAYMENT: Final = {"connection": "partner", "path": "/payments/${process}/${key}"}
_PAY: Final = step(
    "pay",
    "http.request",
    **_PAYMENT,
    method="POST",
    effect="once",
    verify={
        "steps": [step("ask", "http.request", **_PAYMENT)],
        "done_if": "status = 200",
        "not_done_if": "status = 404",
    },
)


def generate(size: int = DEFAULT_SIZE, seed: int = 1) -> list[Process]:
    rng = random.Random(seed)
    return [
        Process(
            name=f"{kind}-{number}",
            environment=environment,
            kind=kind,
            formulas=tuple(
                (formula, rng.randrange(2, 1_000))
                for formula in rng.choices(list(_FORMULAS), k=rng.randint(4, 20))
            ),
            prefers_database=rng.random() < 0.5,
            period_minutes=1 if number < SIZE_MIN else rng.choice((1, 5, 15, 15)),
        )
        for number, (kind, environment) in enumerate(itertools.islice(_kinds(rng), size))
    ]


def _kinds(rng: random.Random) -> Iterator[tuple[Kind, str]]:
    yield Kind.REPLICATION, ENVIRONMENTS[0]
    yield from itertools.product(_PERCENT, ENVIRONMENTS)
    while True:
        yield rng.choices(list(_PERCENT), list(_PERCENT.values()))[0], rng.choice(ENVIRONMENTS)

"""Jobs with waits, overlapping runs and failed runs, each with the result that its user expects."""

import sqlite3
import time
import uuid
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from tests.upgrade.single_node import Api, wait_for

ENVIRONMENT: Final = "histories"
Step = dict[str, Any]


@dataclass
class Stage:
    """One deployed process, with its database and the requests that its API has applied."""

    api: Api
    process: str
    database: Path
    requests: list[tuple[str, Any]]
    tag: str = field(default_factory=lambda: uuid.uuid4().hex)
    """Keeps the keys of this run apart from those that the cluster remembers."""

    def sql(self, statement: str, *parameters: object) -> list[Any]:
        with closing(sqlite3.connect(self.database, timeout=60)) as connection, connection:
            return connection.execute(statement, parameters).fetchall()

    def start(self, document: object = None) -> str:
        body = {"process": self.process, "environment": ENVIRONMENT, "documents": [document or {}]}
        return self.api.call("POST", "executions", body)["execution"]

    def view(self, execution: str) -> Any:
        return self.api.get(f"executions/{execution}")

    def finish(self, execution: str) -> str:
        def final_state() -> str:
            state = self.view(execution)["state"]
            return "" if state in ("PENDING", "ASSIGNED", "WAITING") else state

        return wait_for(final_state, f"{self.process} to finish")

    def run(self, document: object = None) -> str:
        return self.finish(self.start(document))

    def signal(self, execution: str) -> None:
        self.api.call("POST", f"executions/{execution}/signals/go", {})
        self.finish(execution)

    def approval_of(self, execution: str) -> str:
        def find() -> str:
            listed = self.api.get("approvals")["items"]
            return next((one["id"] for one in listed if one["execution"] == execution), "")

        return wait_for(find, f"the approval of {self.process}")

    def approve(self, execution: str) -> None:
        path = f"approvals/{self.approval_of(execution)}/decision"
        self.api.call("POST", path, {"choice": "approve"})
        self.finish(execution)


@dataclass(frozen=True, kw_only=True)
class History:
    steps: list[Step]
    added: dict[str, Step] = field(default_factory=dict)
    """The fields that this release asks for, by step."""
    schema: str = ""
    play: Callable[[Stage], object]
    right: object


def _sql(name: str, type_: str, **fields: object) -> Step:
    return {"id": name, "type": f"sql.{type_}", "connection": "db", **fields}


def _post(name: str, **fields: object) -> Step:
    request = {"type": "http.request", "connection": "api", "method": "POST", "path": f"/{name}"}
    return {"id": name, **request, **fields}


_PRICES: Final = "CREATE TABLE prices (id TEXT PRIMARY KEY, n INTEGER CHECK (n >= 0));"
_KEEP: Final = _sql("keep", "upsert", table="prices", match=["id"], values={"id": "id", "n": "n"})
_GO: Final = {"id": "go", "type": "await", "signal": "go", "output": "keep", "timeout": "1h"}
_APPROVAL: Final = {"id": "ask", "type": "approval", "timeout": "1h"}
_CLAIMS: Final = "CREATE TABLE claims (id TEXT PRIMARY KEY, n INTEGER, taken INTEGER DEFAULT 0);"
_NEW_CLAIMS: Final = _sql("read", "query", statement="SELECT id, n FROM claims WHERE NOT taken")
_TAKE: Final = _sql(
    "take", "execute", statement="UPDATE claims SET taken = 1 WHERE id = :id", effect="idempotent"
) | {"parameters": {"id": "id"}}


def _sale(stage: Stage, delay_ms: int = 2_000) -> object:
    """Enter the end of a sale before its start. The signals order the two on a busy machine."""
    article, due_ms = f"{stage.tag} {delay_ms}", time.time_ns() // 1_000_000 + delay_ms
    end = stage.start({"id": article, "n": 100, "from": due_ms})
    start = stage.start({"id": article, "n": 50, "from": due_ms - 1})
    stage.signal(start)
    stage.signal(end)
    if stage.view(start)["accepted_at_ms"] >= due_ms - 1:
        return _sale(stage, 2 * delay_ms)
    return stage.sql("SELECT n FROM prices WHERE id = ?", article)


def _overtaken(release: Callable[[Stage, str], None]) -> Callable[[Stage], object]:
    def play(stage: Stage) -> object:
        old = stage.start({"id": stage.tag, "n": 1})
        stage.run({"id": stage.tag, "n": 2})
        release(stage, old)
        return stage.sql("SELECT n FROM prices")

    return play


def _open_approval(stage: Stage) -> object:
    stage.sql("INSERT INTO claims (id, n) VALUES (?, 5000)", f"{stage.tag} large")
    large = stage.start()
    stage.approval_of(large)
    stage.sql("INSERT INTO claims (id, n) VALUES (?, 10)", f"{stage.tag} small")
    stage.run()
    stage.approve(large)
    return [body["n"] for _, body in stage.requests]


def _overlapping_runs(stage: Stage) -> object:
    for n in range(3):
        stage.sql("INSERT INTO claims (id, n) VALUES (?, ?)", f"{stage.tag} {n}", n)
    for execution in [stage.start(), stage.start()]:
        stage.finish(execution)
    return sorted(body["n"] for _, body in stage.requests)


def _late_retry(stage: Stage) -> object:
    stage.sql("INSERT INTO closed VALUES (1)")
    failed = stage.start({"id": stage.tag, "n": 1})
    state = stage.finish(failed)
    stage.sql("DELETE FROM closed")
    stage.run({"id": stage.tag, "n": 2})
    retry = stage.api.send("POST", f"executions/{failed}/retry", {})
    if retry.is_success:  # The newer write may have closed the failure already.
        stage.finish(retry.json()["execution"])
    return state, stage.sql("SELECT n FROM prices")


def _failed_merge(stage: Stage) -> object:
    for n in range(2):
        stage.sql("INSERT INTO claims (id, n) VALUES (?, ?)", f"{stage.tag} {n}", n)
    stage.sql("INSERT INTO closed VALUES (1)")
    state = stage.run()
    stage.sql("DELETE FROM closed")
    return state, stage.run(), stage.sql("SELECT n FROM prices ORDER BY n")


def _stock(stage: Stage) -> object:
    stage.run({"rows": [{"id": id_, "n": n} for id_ in range(4) for n in (3, 2, 1)]})
    return {path.partition("&")[0]: path[-1] for path, _ in stage.requests}


def _reload(stage: Stage) -> object:
    return stage.run({"id": 1, "name": "new"}), stage.sql("SELECT name FROM customers")


def _sent(stage: Stage) -> object:
    return stage.run({"id": stage.tag}), [body for _, body in stage.requests]


_CLOSED: Final = """CREATE TABLE closed (n);
CREATE TRIGGER refuses BEFORE INSERT ON prices WHEN EXISTS (SELECT * FROM closed)
BEGIN SELECT RAISE(ABORT, 'the period is closed'); END;"""

HISTORIES: Final = {
    "scheduled-price": History(
        steps=[{"id": "later", "type": "wait", "until": "from"}, _GO, _KEEP],
        schema=_PRICES,
        play=_sale,
        right=[(100,)],
    ),
    "overtaken-signal": History(
        steps=[{"id": "later", "type": "wait", "for": "10ms"}, _GO | {"when": "n = 1"}, _KEEP],
        schema=_PRICES,
        play=_overtaken(Stage.signal),
        right=[(2,)],
    ),
    "overtaken-approval": History(
        steps=[_APPROVAL | {"when": "n = 1"}, _KEEP],
        schema=_PRICES,
        play=_overtaken(Stage.approve),
        right=[(2,)],
    ),
    "open-approval": History(
        steps=[_NEW_CLAIMS, _TAKE, _APPROVAL | {"when": "n > 1000"}, _post("pay")],
        schema=_CLAIMS,
        play=_open_approval,
        right=[10, 5000],
    ),
    "overlapping-runs": History(
        steps=[_NEW_CLAIMS, _post("pay"), _TAKE],
        schema=_CLAIMS,
        play=_overlapping_runs,
        right=[0, 1, 2],
    ),
    "late-retry": History(
        steps=[_KEEP],
        schema=_PRICES + _CLOSED,
        play=_late_retry,
        right=("FAILED", [(2,)]),
    ),
    "failed-merge": History(
        steps=[
            _sql("clear", "execute", statement="INSERT INTO clear_stage VALUES (1)")
            | {"effect": "idempotent", "write_kind": "clear"},
            _NEW_CLAIMS,
            {"id": "new", "type": "dedup", "key": "id", "window": "1h"},
            _sql("stage", "insert", table="stage", exactly_once=True),
            _sql("merge", "execute", statement="REPLACE INTO prices SELECT * FROM stage")
            | {"effect": "idempotent"},
        ],
        schema=f"""{_PRICES}{_CLOSED}{_CLAIMS}
            CREATE TABLE stage (id TEXT, n INTEGER);
            CREATE TABLE clear_stage (n);
            CREATE TRIGGER clears AFTER INSERT ON clear_stage BEGIN DELETE FROM stage; END;""",
        added={"clear": {"if_incomplete": "replace"}},
        play=_failed_merge,
        right=("FAILED", "COMPLETED", [(0,), (1,)]),
    ),
    "stock-by-get": History(
        steps=[
            {"id": "rows", "type": "split", "path": "rows"},
            _post("stock", method="GET", query={"id": "${id}", "n": "${n}"}),
        ],
        play=_stock,
        right={f"/stock?id={id_}": "1" for id_ in range(4)},
    ),
    "reloaded-parents": History(
        steps=[_sql("reload", "replace", table="customers", table_rules="cascade")],
        schema="""CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT);
            CREATE TABLE notes (customer INTEGER REFERENCES customers ON DELETE CASCADE);
            INSERT INTO customers VALUES (1, 'old'); INSERT INTO notes VALUES (1);""",
        play=_reload,
        right=("COMPLETED", [("new",)]),
    ),
    "multi-status": History(
        steps=[_post("items", body={"n": 1})],
        play=_sent,
        right=("COMPLETED", [{"n": 1}]),
    ),
    "script-after-dedup": History(
        steps=[
            {"id": "new", "type": "dedup", "key": "id", "window": "1h"},
            {"id": "list", "type": "script", "code": "return {'names': list(properties)}"},
            _post("names", effect="once"),
        ],
        play=_sent,
        right=("COMPLETED", [{"names": []}]),
    ),
}

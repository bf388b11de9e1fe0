"""Generate processes that carry typed values along each route, and then to every kind of target."""

import itertools
from typing import Any, Final

from tests.upgrade.results.typed_writes import LONG_LIST
from tests.upgrade.results.workloads import Job, Workload

Step = dict[str, Any]

_SQL: Final = f"""
CREATE TABLE source AS SELECT n::smallint AS id, (n + 10.5)::numeric(10,2) AS amount,
    date '2026-03-01' + n AS day, ('name ' || n)::varchar(20) AS name,
    '\\xffd8'::bytea || int4send(n) AS photo, jsonb_build_object('n', n) AS note
FROM generate_series(1, {LONG_LIST}) n;
CREATE TABLE watched (amount numeric(10,2) PRIMARY KEY);
"""
_FIELDS: Final = ("id", "amount", "day", "name", "photo", "note")
_COPIES: Final = {name: name for name in _FIELDS}


def _step(kind: str, **fields: object) -> Step:
    return {"type": kind, **{name.rstrip("_"): value for name, value in fields.items()}}


def _query(statement: str) -> Step:
    return _step("sql.query", connection="db", statement=statement)


def _map(to: object, **fields: object) -> Step:
    return _step("map", to=to, **fields)


def _taken(source: str) -> Step:
    return _map({name: f"{source}.{name}" for name in _FIELDS})


def _merged(fields: str) -> list[Step]:
    return [_map(f"$merge([$, {{{fields}}}])")]


def _each(value: str, key: str = "$k") -> list[Step]:
    return [_map(f"$merge($each($, function($v, $k) {{ {{{key}: {value}}} }}))")]


def _stored(kind: str, field: str = "") -> list[Step]:
    place = {kind: "NAME"} | ({} if kind == "queue" else {"key": "id"})
    put, get = _step(f"{kind}.put", **place), _step(f"{kind}.get", **place)
    if field:
        put["value"], get["output"] = f"${{{field}}}", {"into": "photo"}
    return [_map(_COPIES), put, _CLEAR, get]


def _into(field: str, kind: str, **fields: object) -> Step:
    return _step(kind, output={"into": field}, **fields)


_CLEAR: Final = _map({"id": "id"})
_WRAP: Final = _map({"photo": "$"})
_CACHE: Final = [_step("cache.add", cache="c", indexes={"id": "id"}), _CLEAR]
_FLAT: Final = _map({name: name for name in _FIELDS[:-1]})
_BY_COLUMN: Final[dict[str, list[Step]]] = {
    "merge-rounded": _merged('"amount": $round_half_up(amount, 2)'),
    "merge-trimmed": _merged('"name": $trim(name), "day": $trim(day), "photo": $trim(photo)'),
    "merge-default": _merged('"day": day ?? "never", "paid": day ?? "never"'),
    "merge-renamed": _merged('"number": id, "label": name, "total": amount, "extra": note'),
    "merge-string": _merged('"photo": $string(photo), "text": $string(day)'),
    "each-string": [_FLAT, *_each("$string($v)")],
    "each-renamed": [_FLAT, *_each("$v", '($k = "photo" ? $k : "x_" & $k)')],
    "object-computed": [_map('{"photo": $round_half_up(amount, 2)}')],
    "fields-computed": [
        _map(
            {
                "a": "$round_half_up(amount, 2)",
                "b": 'day ?? "never"',
                "c": "id ?? 0",
                "d": "id > 0 ? name : day",
                "e": '$replace(day, /x/, "")',
                "f": "$max([id])",
                "photo": "$string(photo)",
            }
        )
    ],
    "property": [_step("set", set=_COPIES), _CLEAR, _taken("$properties")],
    "property-and-field": [_step("set", set=_COPIES), _taken("$properties")],
    "running-total": [_step("running_total", of="amount", into="total")],
    "data-into": [
        _into("text", "data.encode", as_="html", from_="day"),
        _into("photo", "data.encode", as_="base64", from_="photo"),
    ],
    "scalar": [_map("day"), _WRAP],
    "scalar-split": [_step("split", path="[photo]"), _WRAP],
    "aggregate-to": [
        _step(
            "aggregate",
            by={"id": "id"},
            list={"days": "day"},
            to={"a": "$round_half_up(amount, 2)", "b": "$[0].name", "photo": "$[0].photo"},
        )
    ],
}
"""The routes that also run with a long list."""
_ROUTES: Final[dict[str, list[Step]]] = {
    **_BY_COLUMN,
    "variable": [_step("variable.set", set=_COPIES), _taken("$variables")],
    "variable-row": [_step("variable.set", set={"row": "$"}), _map("$variables.row")],
    "properties-whole": [_step("set", set=_COPIES), _CLEAR, _map("$properties")],
    "parent": [_step("split", path="[{}]"), _taken("$parent")],
    "cached": [*_CACHE, _taken('$cached("c", "id", id)[0]')],
    "cache-find": [*_CACHE, _step("cache.find", cache="c", index="id", key="id")],
    **{kind: _stored(kind) for kind in ("table", "cache", "queue")},
    **{f"{kind}-field": _stored(kind, "photo") for kind in ("table", "cache", "queue")},
    "message": [_step("message", value={"day": "${$string(day)}", "photo": "${photo}"})],
    "scalar-message": [_step("message", value="${photo}"), _WRAP],
    "scalar-script": [_step("script", code='return document["photo"]'), _WRAP],
    "scalar-into": [_into(f"{name}_2", "map", to=name) for name in _FIELDS],
    "scalar-list": [_map({"days[]": "day"}), _map({"days": "days", "photo": "days[0]"})],
    "flattened": [_map({"days[]": "day"}), _map({"photo": "days"}, flatten=["days"])],
    "combined-bytes": [_step("combine"), _step("split", path="$")],
    "joined": [_step("join", by="1", others="id = 1", set={"a": "day", "b": "$trim(day)"})],
    "transformed": [_step("sql.transform", statement="SELECT day AS paid, photo FROM documents")],
    "unpivot": [
        _step("split", path='[{"photo": day, "n": id}, {"photo": amount, "n": 0}]'),
        _step("filter", if_="n > 0"),
    ],
    "split-computed": [_step("split", path='{"photo": $round_half_up(amount, 2), "n": id}')],
}
_DOCUMENTS: Final = {
    "document": [_map("photo")],
    "document-split": [_map({"all[]": "photo"}), _step("split", path="all")],
}
"""The routes whose whole document is one binary value."""


def workload() -> Workload:
    """Return one process for each route."""
    result = Workload("types", sql={"db": _SQL})
    for name, connector in {"db": "sql", "api": "http", "files": "file"}.items():
        result.add_connection(name, connector)

    def deploy(name: str, steps: list[Step], **fields: object) -> None:
        result.add_process(name, steps=_finished(steps, name), **fields)

    def add(name: str, steps: list[Step], count: int = 2, starts: str = "") -> None:
        deploy(name, [_query(f"SELECT * FROM source WHERE id <= {count} ORDER BY id"), *steps])
        tables = (starts or name).replace("-", "_")
        result.jobs.append(Job(name, name, tables=tables, starts=starts))

    for name, steps in _ROUTES.items():
        add(name, [*steps, _targets(_TABLE, *_FILES, *_binary_targets("photo"))])
    for name, steps in _BY_COLUMN.items():
        add(f"{name}-long", [*steps, *_TABLE, _step("stop")], LONG_LIST)
    for name, steps in _DOCUMENTS.items():
        add(name, [*steps, _targets(*_binary_targets(""))])
    add("sql-values", [_TABLE[0] | {"values": '{"a": $round_half_up(amount, 2)}'}])
    undone = _step("sql.insert", connection="db", table="source", returning=list(_FIELDS))
    undone |= {"values": _COPIES | {"id": "9999"}, "undo": [_taken("$result"), *_TABLE]}
    add("result", [undone, _step("raise", code="UNDO")], 1)
    watch = _step("sql.watch", connection="db", table="watched", key="amount", every="1s")
    deploy("watcher", [_map({"amount": "amount", "key": "$trigger.key"}), *_TABLE], trigger=watch)
    insert = _step("sql.insert", connection="db", table="watched", values={"amount": "amount"})
    add("trigger", [insert], 1, starts="watcher")
    return result


def _file(suffix: str, **fields: object) -> Step:
    path = f"NAME-${{$execution.id}}.{suffix}"
    return _step("file.write", connection="files", path=path, format="auto", **fields)


_TABLE: Final = [_step("sql.insert", connection="db", table="NAME", create=True)]
_SCALARS: Final = '$sift($, function($v) { $type($v) in ["string", "number"] })'
_FILES: Final = (
    [_step("combine", format="parquet"), _file("parquet")],
    [_map(_SCALARS), _step("combine", format="excel"), _file("xlsx")],
)


def _binary_targets(field: str) -> list[list[Step]]:
    post = _step("http.request", connection="api", method="POST")
    first, content = _step("distinct", key="1"), f"${{{field or '$'}}}"
    hashed = _step("data.hash", **({"from": field} if field else {}))
    return [
        [first, _file("bin", **({"content": content} if field else {}))],
        [
            first,
            post | {"path": "/image", "body": content, "headers": {"Content-Type": "image/png"}},
        ],
        [hashed, _step("combine"), post | {"path": "/hashes"}],
        [_step("dedup", key="$string($)", window="1d"), _step("combine"), post | {"path": "/new"}],
    ]


def _targets(*paths: list[Step]) -> Step:
    return _step("branch", paths={f"p{at}": steps for at, steps in enumerate(paths)})


def _finished(steps: list[Step], process: str) -> Any:
    """Give each step an id, and replace `NAME` by that of the process."""
    numbers = itertools.count()

    def finish(node: Any) -> Any:
        if isinstance(node, list):
            return list(map(finish, node))
        if not isinstance(node, dict):
            return node.replace("NAME", process.replace("-", "_")) if type(node) is str else node
        own: Step = {"id": f"s{next(numbers)}"} if "type" in node else {}
        if "connection" in node:
            own["timeout"] = "2m"
        return own | {name: finish(value) for name, value in node.items()}

    return finish(steps)

"""What each step without nested steps outputs, for one document or for a whole list."""

import base64
import hashlib
import zlib
from collections import Counter
from dataclasses import replace

from tests.generated.reference.expressions import (
    ABSENT,
    BadRow,
    Unspecified,
    decimal,
    evaluate,
    key,
    present,
)

NAMES = {"a": "Ada", "b": "Bo", "é": "Émile"}
"""The lookup table, which lacks the key `c`."""


def _map(step, row, context):
    fields = evaluate(step["to"], row, context)
    if not step.get("merge"):
        return [row.holding(fields)]
    return [row.holding(present(row.fields | dict.fromkeys(step["to"], ABSENT) | fields))]


def _set(step, row, context):
    return [row.with_properties({n: evaluate(e, row, context) for n, e in step["set"].items()})]


def _message(step, row, context):
    value = {name: evaluate(text[2:-1], row, context) for name, text in step["value"].items()}
    if ABSENT in value.values():
        raise BadRow
    return [row.holding(value)]


def _with_name(step, row, name):
    if name in NAMES:
        return [row.with_fields({"name": NAMES[name]})]
    if step.get("missing", "fail") == "fail":
        raise BadRow
    return [row] if step["missing"] == "keep" else []


def _raise(step, row, context):
    raise BadRow(step["code"])


def _set_variable(step, row, context):
    context.state.update(evaluate(step["set"], row, context))
    return [row]


def _cache_add(step, row, context):
    context.state["cache"] += ((key(row["id"]), row.value),)
    return [row]


def _cache_find(step, row, context):
    wanted = key(row["id"])
    return row.children([value for name, value in context.variable("cache") if name == wanted])


def _cache_clear(step, row, context):
    context.state["cache"] = ()
    return [row]


def _dedup(step, row, context):
    claim = step["scope"], key(evaluate(step["key"], row, context))
    is_new = claim not in context.state
    context.state[claim] = True
    return [row] if is_new else context.end(row)


def _table(step, row, context):
    name = "table", key(row["k"])
    if step["type"] != "table.get":
        context.state[name] = row["id"] if step["type"] == "table.put" else None
        return [row]
    if context.state.get(name) is None:
        raise BadRow
    return [row.holding(context.state[name])]


def _write(step, row, context):
    body = evaluate(step["body"], row, context) if "body" in step else row.value
    checks = step["type"] in ("target.upsert", "target.insert")
    if checks and isinstance(body, dict) and body.get("refused"):
        raise BadRow
    context.outcome.targets.setdefault(step["id"], []).append(body)
    return [row.holding({"stored": True})] if "output" in step else [row]


def _data(convert):
    def run(step, row, context):
        value = row[step["from"]]
        if not isinstance(value, str | bytes):
            raise BadRow
        try:
            return [row.holding(convert(value.encode() if isinstance(value, str) else value))]
        except ValueError, zlib.error:
            raise BadRow from None

    return run


def _script(step, row, context):
    if not isinstance(row["n"], int):
        raise BadRow
    return [row.holding(row["n"] + 1)]


WRITES = ("target.put", "target.tell", "target.upsert", "target.insert")
PER_ROW = {
    "map": _map,
    "set": _set,
    "message": _message,
    "lookup": lambda step, row, _: _with_name(step, row, key(row["k"])),
    "filter": lambda step, row, context: [row] if evaluate(step["if"], row, context) else [],
    "split": lambda step, row, context: row.children(evaluate(step["path"], row, context)),
    "target.rows": lambda step, row, context: row.children(evaluate(step["of"], row, context)),
    "target.report": lambda _, row, __: row.children(
        [{"id": 90, "k": "a", "n": 1}, {"id": 91, "k": "b", "n": 2}]
    ),
    "log": lambda _, row, __: [row],
    "wait": lambda _, row, __: [row],
    "stop": lambda *_: [],
    "raise": _raise,
    "script": _script,
    **dict.fromkeys(("table.put", "table.get", "table.delete"), _table),
    "dedup": _dedup,
    "variable.set": _set_variable,
    "cache.add": _cache_add,
    "cache.find": _cache_find,
    "cache.clear": _cache_clear,
    "data.hash": _data(lambda content: hashlib.sha256(content).hexdigest()),
    "data.encode": _data(lambda content: base64.b64encode(content).decode()),
    "data.decode": _data(lambda content: bytes.fromhex(content.decode())),
    "data.compress": _data(zlib.compress),
    "data.decompress": _data(zlib.decompress),
    "data.charset": _data(lambda content: content.decode().encode("iso-8859-1")),
    "data.replace": _data(lambda content: content.decode().replace("a", "aa")),
    **dict.fromkeys(WRITES, _write),
}


def _groups(rows, key_of):
    groups = {}
    for row in rows:
        groups.setdefault(key_of(row), []).append(row)
    return list(groups.values())


def _sort(step, rows, context):
    (by,) = step["by"]
    pairs = [(evaluate(by["by"], row, context), row) for row in rows]
    keyed = [pair for pair in pairs if pair[0] not in (None, ABSENT)]
    keyed.sort(key=lambda pair: pair[0], reverse=by["order"] == "descending")
    return [row for _, row in keyed] + [row for value, row in pairs if value in (None, ABSENT)]


def _distinct(step, rows, context):
    return [one[0] for one in _groups(rows, lambda row: key(evaluate(step["key"], row, context)))]


def _aggregate(step, rows, context):
    summaries = []

    def group_key(row):
        return None if row["k"] is ABSENT else row["k"]

    for group in _groups(rows, group_key):
        value = {"k": group_key(group[0]), "n": len(group), "id": min(row["id"] for row in group)}
        if "sum" in step:
            prices = [decimal(row["price"]) for row in group if row["price"] not in (None, ABSENT)]
            if not prices:
                raise Unspecified
            value["price"] = f"{sum(prices):f}"
        summaries.append(group[0].holding(value))
    return summaries


def _combine(step, rows, context):
    size = step.get("size", len(rows))
    groups = _groups(rows, lambda row: key(row["k"]) if "by" in step else "")
    parts = [group[at : at + size] for group in groups for at in range(0, len(group), size)]
    parts.sort(key=lambda part: rows.index(part[0]))
    return [part[0].holding([row.value for row in part]) for part in parts]


def _running_total(step, rows, context):
    totals, outputs = Counter(), []
    for row in rows:
        name = row["id"] % 3 if "by" in step else ""
        totals[name] += row["id"] if "of" in step else 1
        outputs.append(row.with_fields({step["into"]: totals[name]}))
    return outputs


def _join(step, rows, context):
    if "table" in step:
        joined = [one for row in rows for one in _with_name(step, row, row["k"])]
        return [replace(one, path=(*one.path, 0)) if one["k"] in NAMES else one for one in joined]
    others = [row for row in rows if evaluate(step["others"], row, context)]
    outputs = []
    for row in (row for row in rows if row not in others):
        count = sum(row["k"] == one["k"] for one in others if one["k"] not in (None, ABSENT))
        outputs += [row.with_fields({"n": count})] if count else _with_name(step, row, None)
    return outputs


def _select_ids(step, rows, context):
    ids = sorted((row["id"] for row in rows), reverse=True)
    return [replace(row, parent=rows[0].parent) for row in rows[0].children({"id": n} for n in ids)]


def _assert(step, rows, context):
    if "that" in step and not all(evaluate(step["that"], row, context) for row in rows):
        raise BadRow
    if "together" in step and len(rows) <= 2:
        raise BadRow
    return rows


def _check_sort_key(step, row, rows, context):
    kinds = [type(evaluate(step["by"][0]["by"], one, context)) for one in (row, *rows)]
    counts = Counter(kind for kind in kinds[1:] if kind in (int, str))
    if kinds[0] in counts and kinds[0] is not max(counts, key=counts.get):
        raise BadRow


def _check_match(step, row, rows, context):
    others = [one for one in rows if "others" in step and evaluate(step["others"], one, context)]
    _join(step, [row, *others], context)


def _check_operands(step, row, rows, context):
    if "sum" in step and row["price"] not in (None, ABSENT):
        decimal(row["price"])


ROW_CHECKS = {
    "aggregate": _check_operands,
    "combine": lambda step, row, _, context: _combine(step, [row], context),
    "sort": _check_sort_key,
    "distinct": lambda step, row, _, context: _distinct(step, [row], context),
    "join": _check_match,
}
"""The checks by which a list step rejects one row. Any other error fails the whole list."""
PER_LIST = {
    "sort": _sort,
    "distinct": _distinct,
    "aggregate": _aggregate,
    "combine": _combine,
    "running_total": _running_total,
    "join": _join,
    "sql.transform": _select_ids,
    "assert": _assert,
}
MERGING = ("aggregate", "combine", "join", "sql.transform")
"""The steps whose output may stem from several documents."""

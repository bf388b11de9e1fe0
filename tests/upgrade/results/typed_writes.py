"""Generate processes that write ordinary values and expressions to existing, typed columns."""

import csv
import io
import json
import random
import uuid
from datetime import date, timedelta
from typing import Any, Final

from tests.upgrade.results.workloads import Job, Workload, sql_literal

LONG_LIST: Final = 1_050
"""Lists of more than 1,000 documents are written in batches, by other code."""
_OPERATIONS: Final = ("insert", "upsert", "execute")
_SOURCES: Final = ("input", "query", "csv")
_SOURCE_COLUMNS: Final = (
    "id integer, quantity integer, big bigint, net numeric(10,2), weight float8, name text, "
    "note text, code text, paid boolean, key uuid, day date, clock time, local timestamp, "
    "utc timestamptz, zoned text"
)
COLUMNS: Final = {
    "numbers": {
        "smallint": ["quantity", "$string(quantity)"],
        "integer": ["$number(quantity) * 2", "$round($number(weight))", "code"],
        "bigint": ["big"],
        "numeric": ["net", "weight", "big", "$mul(net, 1.19)", "$number(net) / 3"],
        "numeric(10,2)": ["net", "quantity", "$round_half_up($mul(net, 1.19), 2)", "null"],
        "float8": ["weight", "net", "$number(net) / 3"],
        "real": ["quantity", "net"],
        "money": ["net"],
    },
    "strings": {
        "text": ["name", "note", "name & ' ' & net", "quantity", "weight", "paid", "utc", "day"],
        "varchar(40)": ["$uppercase($trim(name))", "big"],
        "char(8)": ["code"],
        "uuid": ["key", "$uppercase(key)"],
        "boolean": ["paid", "$number(quantity) > 50"],
        "size": ["$number(quantity) > 50 ? 'large' : 'small'"],
    },
    "structures": {
        "jsonb": ["{'net': net, 'at': [utc, note]}", "$serialize({'big': big})", "name", "weight"],
        "json": ["{'name': name, 'paid': paid}"],
        "text[]": ["[name, code]"],
        "integer[]": ["[id, quantity]"],
        "text": ["$serialize([name, weight])"],
    },
    "times": {
        "date": ["day", "$local_date(utc, 'Asia/Tokyo')", "day & 'T00:00:00'"],
        "time": ["clock"],
        "timestamp": ["local", "utc", "day", "day & ' ' & clock"],
        "timestamptz": ["utc", "zoned", "local", "day", "$instant(zoned)"],
        "interval": ["'PT' & quantity & 'M'"],
    },
    "offsets": {"timestamp": ["zoned"]},
    "rounded": {
        "numeric(10,2)": ["$mul(net, 1.19)", "$number(net) * 1.19", "$div(net, 7, 6)", "weight"],
        "numeric(10,0)": ["net"],
        "numeric(10,2)[]": ["[net, $mul(net, 1.19)]"],
        "money": ["$mul(net, 1.19)"],
        "real": ["$number(net) / 7"],
        "float8": ["big", "$div(net, 7, 20)"],
        "date": ["local", "utc", "zoned"],
        "time(0)": ["clock"],
        "timestamp(0)": ["local"],
        "timestamptz(3)": ["utc"],
        "timestamp": ["day & 'T10:15:30.123456789'"],
        "varchar(5)": ["code & '  '"],
    },
    "zoneless": {"timestamptz": ["local", "day"]},
}
"""The expressions that are written to each column type, in groups."""


def with_source(name: str, seed: int) -> tuple[Workload, list[dict[str, Any]]]:
    """Return a workload without jobs, and the rows that its table `source` and its files hold."""
    draw = random.Random(seed)
    rows = [_row(draw, number) for number in range(1, LONG_LIST + 1)]
    result = Workload(name)
    result.add_connection("db", "sql")
    result.add_connection("files", "file")
    result.folder = {f"{count}.csv": _csv(rows[:count]) for count in (1, LONG_LIST)}
    result.sql["db"] = (
        f"CREATE TYPE size AS ENUM ('small', 'large'); CREATE TABLE source ({_SOURCE_COLUMNS});"
        "INSERT INTO source SELECT * FROM"
        f" json_populate_recordset(NULL::source, {sql_literal(json.dumps(rows))});"
    )
    return result, rows


def workload(seed: int, *, is_upgraded: bool = False) -> Workload:
    """Write each expression alone, and each group from one document and from a long list.

    Nine consecutive seeds write each expression with every operation, from every source.
    An upgraded workload names the zone of the group `times`, as the changelog asks.
    """
    draw = random.Random(seed)
    result, rows = with_source(f"writes-{seed}", seed)

    def add(group: str, columns: list[tuple[str, str]], turn: int, count: int) -> None:
        operation, source = _OPERATIONS[turn % 3], _SOURCES[(turn + turn // 3) % 3]
        # A `once` statement would commit each row of a long list alone.
        exactly_once = draw.random() < 0.5 or (operation, count) == ("execute", LONG_LIST)
        table = f"t{len(result.jobs)}"
        types = ", ".join(f"c{at} {kind}" for at, (kind, _) in enumerate(columns))
        result.sql["db"] += f"CREATE TABLE {table} (id integer PRIMARY KEY, {types});"
        if operation == "upsert":
            result.sql["db"] += f"INSERT INTO {table} (id) VALUES ({draw.choice([1, 2])});"
        values = {"id": "id"} | {f"c{at}": text for at, (_, text) in enumerate(columns)}
        steps = [*_read(source, count), *_write(draw, operation, table, values, exactly_once)]
        if is_upgraded and group == "times":
            steps[-2]["time_zone"] = "UTC"
        result.add_process(table, steps=steps)
        what = "all" if len(columns) > 1 else "{1} as {0}".format(*columns[0])
        name = f"{result.name}/{group}/{table}: {operation} {count} from {source}, {what}"
        documents = [{"rows": rows[:count]} if source == "input" else {}]
        result.jobs.append(Job(name, table, documents, tables=table))

    for at, (group, types) in enumerate(COLUMNS.items()):
        columns = [(kind, text) for kind, texts in types.items() for text in texts]
        for turn, column in enumerate(columns, seed):
            add(group, [column], turn, 1)
        for turn in range(seed + 3 * at, seed + 3 * at + 3):
            add(group, columns, turn, 1)
            # A statement per row is slow, so the groups take turns.
            if _OPERATIONS[turn % 3] != "execute" or at == seed % len(COLUMNS):
                add(group, columns, turn, LONG_LIST)
    return result


def _read(source: str, count: int) -> list[dict[str, Any]]:
    query = f"SELECT * FROM source WHERE id <= {count} ORDER BY id"
    step = {
        "input": {"type": "split", "path": "$list(rows)"},
        "query": {"type": "sql.query", "connection": "db", "statement": query},
        "csv": {
            "type": "file.read",
            "connection": "files",
            "path": f"{count}.csv",
            "format": "csv",
        },
    }[source]
    return [{"id": "read", **step}]


def _write(
    draw: random.Random, operation: str, table: str, values: dict[str, str], exactly_once: bool
) -> list[dict[str, Any]]:
    step = {"id": "write", "type": f"sql.{operation}", "connection": "db", "timeout": "2m"}
    step["exactly_once"] = exactly_once
    count = {"id": "count", "type": "aggregate", "count": "rows"}
    if operation == "execute":
        statement = f"INSERT INTO {table} VALUES ({', '.join(f':{name}' for name in values)})"
        return [step | {"statement": statement, "parameters": values}, count]
    step |= {"table": table} | ({"match": ["id"]} if operation == "upsert" else {})
    if draw.random() < 0.5:
        return [step | {"values": values}, count]
    return [{"id": "row", "type": "map", "to": values}, step, count]


def _row(draw: random.Random, number: int) -> dict[str, Any]:
    day = date(2024, 1, 1) + timedelta(draw.randrange(730))
    clock = "{:02}:{:02}:{:02}.{:06}".format(*map(draw.randrange, (24, 60, 60, 10**6)))
    return {
        "id": number,
        "quantity": draw.randrange(100),
        "big": draw.randrange(2**62),
        "net": f"{draw.randrange(-100, 1000)}.{draw.randrange(1, 100):02}",
        "weight": round(draw.uniform(0, 500), 3),
        "name": draw.choice(["Ada", " Zoë ", "O'Brien", 'Cup, 12"', "東京", "a\\b", "two\nlines"]),
        "note": draw.choice([None, "", "NULL", "fragile"]),
        "code": f"{draw.randrange(20_000):05}",
        "paid": draw.random() < 0.5,
        "key": str(uuid.UUID(int=draw.getrandbits(128))),
        "day": str(day),
        "clock": clock,
        "local": f"{day}T{clock}",
        "utc": f"{day}T{clock}Z",
        "zoned": f"{day}T{clock}+05:30",
    }


def _csv(rows: list[dict[str, Any]]) -> bytes:
    text = io.StringIO()
    writer = csv.DictWriter(text, list(rows[0]))
    writer.writeheader()
    writer.writerows(row | {"paid": json.dumps(row["paid"])} for row in rows)
    return text.getvalue().encode()

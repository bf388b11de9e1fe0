"""Generate a table, a process that keeps it in step with messages, and those messages."""

import json
import random
from dataclasses import dataclass

SHAPES = ("decision", "route", "when", "upsert", "audited", "validated")
SQLITE, SERIAL = "integer PRIMARY KEY AUTOINCREMENT", "serial"
"""The type of a column that numbers its rows."""


def steps_of(shape, table, **upsert_settings):
    target = {"connection": "db", "table": table, "match": ["id"]}
    upsert = {"id": "keep", "type": "sql.upsert", **target, **upsert_settings}
    delete = {"id": "remove", "type": "sql.delete", "values": {"id": "row.id"}, **target}
    unwrap = {"id": "unwrap", "type": "map", "to": 'op = "fail" ? $number("x") : row'}
    audit = {"id": "audit", "type": "sql.insert", "connection": "db", "table": f"{table}_log"}
    audit |= {"values": {"message": "$trigger.message.subject"}, "exactly_once": True}
    choice = {"id": "choose", "type": "decision", "if": 'op = "delete"'}
    choice |= {"then": [delete], "else": [unwrap, upsert]}
    paths = {
        "put": {"is": "put", "steps": [unwrap, upsert]},
        "gone": {"is": "delete", "steps": [delete, {"id": "end", "type": "stop"}]},
        "bad": {
            "is": "fail",
            "steps": [{"id": "no", "type": "raise", "code": "bad", "message": "bad"}],
        },
    }
    schema = {"type": "object", "properties": {"op": {"enum": ["put", "delete"]}}}
    return {
        "decision": [choice],
        "route": [{"id": "choose", "type": "route", "by": "op", "paths": paths}],
        "when": [
            upsert | {"values": "row", "when": 'op = "put"'},
            delete | {"when": 'op = "delete"'},
        ],
        "upsert": [choice | {"then": [unwrap | {"id": "bare"}], "else": [unwrap]}, upsert],
        "audited": [choice, audit],
        "validated": [
            {"id": "check", "type": "validate", "schema": schema, "rejected": [audit]},
            choice,
        ],
    }[shape]


@dataclass
class Stream:
    shape: str
    relates_rows: bool
    """Whether the database may refuse a row because of what it has stored."""
    exactly_once: bool
    bodies: list[bytes]

    def tables(self, name, serial):
        unique, required = ("UNIQUE", "NOT NULL") if self.relates_rows else ("", "")
        return (
            (
                f"CREATE TABLE {name} (id integer PRIMARY KEY, email varchar(9) {unique}, "
                f"name text {required}, tier integer DEFAULT 7, cents integer CHECK (cents >= 0))"
            ),
            f"CREATE TABLE {name}_log (number {serial}, message text)",
        )

    def steps(self, table):
        return steps_of(self.shape, table, exactly_once=self.exactly_once)


def generate(seed, count=40):
    rng = random.Random(seed)
    keys = rng.choice((2, 5, count // 3))

    def row(number):
        fields = {"email": f"e{rng.randrange(keys + 2)}", "name": f"n{number}", "tier": number}
        fields["cents"] = -1 if rng.random() < 0.1 else number
        key = rng.randrange(keys)
        # The database takes both spellings for one key.
        key = rng.choices((key, f"0{key}", None), (20, 3, 1))[0]
        return {"id": key} | {name: one for name, one in fields.items() if rng.random() < 0.75}

    def body(number):
        event = rng.choices(
            (
                {"op": "put", "row": row(number)},
                {"op": "delete", "row": {"id": row(number)["id"]}},
                {"op": "fail", "row": row(number)},
                {"op": "put", "row": row(number) | {"unknown": 1}},
                {"op": "put", "row": [row(number), row(number)]},
            ),
            (24, 9, 1, 1, 1),
        )[0]
        return json.dumps(event).encode()[: -1 if rng.random() < 0.02 else None]

    shape = SHAPES[seed % len(SHAPES)]
    return Stream(shape, rng.random() < 0.6, rng.random() < 0.4, list(map(body, range(count))))

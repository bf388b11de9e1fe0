"""Generate a job with a `foreach`, its tables, and rows of which some fail or share a key."""

import random
from dataclasses import dataclass, field


def step(id_, type_, **settings):
    return {"id": id_, "type": type_, **settings}


def sql(id_, type_, **settings):
    return step(id_, type_, connection="db", **settings)


def upsert(id_="save", table="items", **more):
    values = {"id": "id", "qty": "qty", "ref": "ref"}
    return sql(id_, "sql.upsert", table=table, match=["id"], values=values, **more)


def lookup(table, **more):
    query = f"SELECT qty FROM {table} WHERE id = :id"
    return sql(
        "find", "sql.lookup", statement=query, parameters={"id": "ref"}, output=FOUND, **more
    )


def http(method, **more):
    return step(
        "call", "http.request", connection="api", method=method, path="/${id}/${qty}", **more
    )


def attempt(body, catch):
    return step("attempt", "try", body=body, catch=[{"steps": catch}])


def loop(id_, steps, **more):
    return step(id_, "foreach", steps=steps, **more)


READ = step("read", "file.read", connection="files", path="rows", format="json_lines")
FOUND = {"into": "found"}
SHAPE = step("shape", "map", merge=True, to={"price": "$number(price)", "tag": "$random()"})
ADD = step("add", "map", merge=True, to={"qty": "qty + (found.qty ? found.qty : 0)"})
LINES = step("lines", "split", path="lines")
NOTE = sql("note", "sql.upsert", table="other", match=["id"], values={"id": "id", "qty": "1"})
TOTAL = step("total", "aggregate", to={"count": "$count($)"})
_LINE = {"id": "$parent.id * 10 + n", "qty": "qty", "ref": "$parent.id"}
_HEADER = sql(
    "header",
    "sql.insert",
    table="orders",
    values={"number": "id", "qty": "qty"},
    returning="id",
    output={"into": "saved"},
)
_ORDER_LINE = sql(
    "line", "sql.insert", table="order_lines", values={"order_id": "$parent.saved.id", "qty": "qty"}
)
BOOK = sql("book", "transaction", steps=[_HEADER, LINES, _ORDER_LINE])
_UPDATE = "UPDATE known SET qty = qty + :qty WHERE id = :ref"

INDEPENDENT = {
    "map": [SHAPE],
    "upsert": [upsert()],
    "mapped": [SHAPE, step("some", "filter", **{"if": "qty != 3"}), upsert()],
    "lookup": [
        SHAPE,
        lookup("known"),
        step("choose", "decision", then=[ADD, upsert()], **{"if": "qty > 2", "else": [NOTE]}),
    ],
    "required": [lookup("known", match="one"), upsert()],
    "caught": [attempt([SHAPE, upsert()], [NOTE])],
    "continued": [SHAPE | {"on_error": "continue"}, upsert(on_error="drop")],
    "transaction": [SHAPE, BOOK],
    "statement": [
        sql(
            "count",
            "sql.execute",
            statement=_UPDATE,
            parameters={"qty": "qty", "ref": "ref"},
            exactly_once=True,
        )
    ],
    "fetched": [http("GET", output=FOUND), upsert()],
    "sent": [SHAPE, attempt([http("PUT", body={"id": "${id}"}, output="keep")], [NOTE])],
    "split": [LINES, step("row", "map", to=_LINE), upsert()],
    "nested": [LINES, loop("inner", [step("row", "map", to=_LINE), upsert()])],
    "strict": [SHAPE | {"on_error": "fail"}, upsert(on_error="fail")],
    "logged": [step("say", "log", message="row ${id}"), upsert()],
}
DEPENDENT = {
    "own_table": [lookup("items"), ADD, upsert()],
    "view": [lookup("item_view"), ADD, upsert()],
    "trigger": [lookup("known"), ADD, upsert(table="counted")],
    "own_key": [upsert(table="tree")],
    "foreign_key": [upsert(), upsert("child", table="children")],
    "same_table": [
        upsert(),
        sql("drop", "sql.delete", table="items", match=["id"], when="qty = 2"),
    ],
    "two_systems": [upsert(), http("PUT", body={"id": "${id}"}, output="keep")],
    "variable": [
        step("count", "variable.set", set={"n": "($variables.n ? $variables.n : 0) + 1"}),
        upsert(),
    ],
    "total": [LINES, TOTAL | {"id": "sum"}],
}
UNREPEATABLE = {
    "unique": [upsert(table="ranked")],
    "counted": [upsert(table="counted")],
    "once": [INDEPENDENT["statement"][0] | {"exactly_once": False}],
}
"""The independent bodies whose writes a crash leaves in doubt, or lets the database judge again."""
BODIES = INDEPENDENT | DEPENDENT | UNREPEATABLE

_COLUMNS = "id integer PRIMARY KEY, qty integer CHECK (qty >= 0), ref integer"
PLAIN_TABLES = ("children", "items", "other", "known", "counted", "tree", "ranked")
QUERIES = (
    *(f"SELECT id, qty, ref FROM {table} ORDER BY id" for table in PLAIN_TABLES),
    (
        "SELECT number, o.qty, l.qty FROM orders o LEFT JOIN order_lines l ON order_id = o.id "
        "ORDER BY 1, 2, 3"
    ),
)
_COUNT = "UPDATE known SET qty = qty + 1 WHERE id = NEW.ref"
_TRIGGERS = {
    "sqlite": [f"CREATE TRIGGER counting AFTER INSERT ON counted BEGIN {_COUNT}; END"],
    "mariadb": [f"CREATE TRIGGER counting AFTER INSERT ON counted FOR EACH ROW {_COUNT}"],
    "postgres": [
        (
            "CREATE FUNCTION counting() RETURNS trigger LANGUAGE plpgsql AS "
            f"$$BEGIN {_COUNT}; RETURN NULL; END$$"
        ),
        "CREATE TRIGGER counting AFTER INSERT ON counted FOR EACH ROW EXECUTE FUNCTION counting()",
    ],
}
_SERIAL = {"sqlite": "integer", "mariadb": "integer AUTO_INCREMENT", "postgres": "serial"}


def schema(database):
    """Return the statements that create the tables."""
    return [
        *(f"CREATE TABLE {table} ({_COLUMNS})" for table in ("items", "other", "known", "counted")),
        f"CREATE TABLE ranked ({_COLUMNS} UNIQUE)",
        f"CREATE TABLE tree ({_COLUMNS}, FOREIGN KEY (ref) REFERENCES tree (id))",
        f"CREATE TABLE children ({_COLUMNS}, FOREIGN KEY (ref) REFERENCES items (id))",
        (
            f"CREATE TABLE orders (id {_SERIAL[database]} PRIMARY KEY, number integer, "
            "qty integer CHECK (qty >= 0))"
        ),
        (
            "CREATE TABLE order_lines (order_id integer, qty integer CHECK (qty >= 0), "
            "FOREIGN KEY (order_id) REFERENCES orders (id))"
        ),
        "CREATE VIEW item_view AS SELECT * FROM items",
        *_TRIGGERS[database],
    ]


RESET = (
    "DROP TABLE IF EXISTS molecule_effects",
    "DROP TABLE IF EXISTS molecule_answers",
    "UPDATE tree SET ref = NULL",
    *(f"DELETE FROM {table}" for table in ("order_lines", "orders", *PLAIN_TABLES)),
    "INSERT INTO known VALUES " + ", ".join(f"({n}, {n}, 0)" for n in range(1, 12)),
    "INSERT INTO tree VALUES (1, 0, NULL)",
)


def rows(rng, count, *, bad_share=0.0):
    def qty():
        return -1 if rng.random() < bad_share else rng.randrange(6)

    return [
        {
            "id": rng.randrange(1, count),
            "qty": qty(),
            "ref": rng.randrange(1, 13 if bad_share else 12),
            "price": "many" if rng.random() < bad_share else "2",
            "lines": [{"n": n, "qty": qty()} for n in range(rng.randrange(1, 4))],
        }
        for _ in range(count)
    ]


@dataclass
class Job:
    """The steps before, inside and after a loop."""

    body: list
    rows: list
    before: tuple = ()
    after: tuple = ()
    concurrency: int = 1
    read: dict = field(default_factory=READ.copy)

    def steps(self, batch):
        """Return the steps with this `batch` setting on every loop."""

        def chosen(one):
            if one["type"] != "foreach":
                return one
            return one | {"batch": batch, "steps": list(map(chosen, one["steps"]))}

        # Concurrent iterations have no order to compare with.
        concurrency = self.concurrency if batch == "auto" else 1
        each = loop("each", self.body, concurrency=concurrency)
        return [self.read, *self.before, chosen(each), *self.after]


def generate(name, seed):
    """Return a job with this body. The seed also decides what a failure stops."""
    rng = random.Random(f"{name} {seed}")
    job = Job(BODIES[name], rows(rng, rng.randrange(8, 30), bad_share=rng.choice((0.03, 0.15))))
    if seed % 3 == 1:
        job.after = (TOTAL,)
    elif seed % 3 == 2:
        # A failed part stops the other parts of its record.
        job.rows = [{"parts": job.rows[at : at + 5]} for at in range(0, len(job.rows), 5)]
        job.before = (step("parts", "split", path="parts"),)
    return job

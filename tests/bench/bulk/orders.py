"""The generated orders, and the correct output of each job, as DuckDB views.

Every value is a function of the row number and the seed, so no size needs more memory. The correct
outputs never read an input file, and calculate money in integers, which no measured job does.
"""

from collections.abc import Mapping
from typing import Final

import duckdb

Columns = Mapping[str, str]
"""SQL types by column name, valid in both PostgreSQL and DuckDB."""

ORDERS: Final[Columns] = {
    "order_id": "bigint",
    "customer_id": "integer",
    "customer_name": "text",
    "city": "text",
    "country": "text",
    "status": "text",
    "quantity": "integer",
    "unit_price": "decimal(10,2)",
    "discount": "decimal(4,2)",
    "order_date": "date",
    "updated_at": "timestamptz",
    "note": "text",
}
SALES: Final[Columns] = {
    "id": "bigint",
    "customer": "integer",
    "buyer": "text",
    "city": "text",
    "country": "text",
    "status": "text",
    "pieces": "integer",
    "price": "decimal(10,2)",
    "total": "decimal(12,2)",
    "day": "date",
    "changed_at": "timestamptz",
    "remark": "text",
}
LABELS: Final[Columns] = dict.fromkeys(("id", "buyer", "country", "label", "price"), "text")
DIFFERENCES: Final[Columns] = {"id": "text", "what": "text"}

LAST_COPY: Final = "2025-12-31T00:00:00+00:00"
"""One order in twenty changed after this time."""

_SEED: Final = 20_260_101
_VIEWS: Final = """
CREATE MACRO draw(n, stream, bound) AS (hash((n + {seed}) * 32 + stream) % bound)::integer;
CREATE MACRO pick(n, stream, choices) AS choices[1 + draw(n, stream, len(choices))];
CREATE MACRO money(cents) AS cents::decimal(14,0) * 0.01;

CREATE MACRO generated(first_id, last_id) AS TABLE SELECT
    n AS order_id,
    1 + draw(n, 0, 50000) AS customer_id,
    pick(n, 1, ['Zoë', 'José', 'Anna', 'Björn', 'Chloé', 'Łukasz', 'Mary', 'François']) || ' '
        || pick(n, 2, ['Müller', 'García', 'Smith', 'O''Brien', 'Dvořák', 'Rossi', 'Sørensen'])
        AS customer_name,
    pick(n, 3, ['Zürich', 'São Paulo', 'Kraków', 'London', 'Malmö', 'New York', 'Orléans']) AS city,
    pick(n, 3, ['ch', 'br', 'pl', 'gb', 'se', 'us', 'fr']) AS country,
    CASE WHEN draw(n, 4, 10) = 0 THEN 'cancelled'
        ELSE pick(n, 5, ['open', 'paid', 'shipped', 'delivered']) END AS status,
    1 + draw(n, 6, 20) AS quantity,
    money(50 + draw(n, 7, 99950))::decimal(10,2) AS unit_price,
    CASE WHEN draw(n, 8, 10) >= 3 THEN money(draw(n, 9, 31))::decimal(4,2) END AS discount,
    DATE '2025-01-01' + draw(n, 10, 360) AS order_date,
    to_timestamp(
        epoch(TIMESTAMP '2025-01-01') + draw(n, 11, 86400)
        + 86400 * CASE WHEN n % 20 = 0 THEN 365 ELSE draw(n, 10, 360) END
    ) AS updated_at,
    CASE WHEN draw(n, 12, 10) < 3 THEN pick(n, 13, [
        'Leave at the door', 'Gift wrap', 'Call first, then ring twice', 'Marked "fragile"',
        'Livraison après 18 h', 'Invoice to R&D'
    ]) END AS note
FROM range(first_id, last_id + 1) AS numbers(n);

CREATE VIEW orders AS FROM generated(1, {rows});

CREATE VIEW orders_as_text AS SELECT * REPLACE (
    unit_price::text AS unit_price, discount::text AS discount,
    strftime(make_timestamp(epoch_us(updated_at)), '%Y-%m-%dT%H:%M:%SZ') AS updated_at
) FROM orders;

CREATE VIEW outdated_orders AS SELECT * REPLACE (
    CASE WHEN order_id % 20 = 0 THEN quantity + 1 ELSE quantity END AS quantity,
    least(updated_at, TIMESTAMPTZ '{last_copy}') AS updated_at
) FROM orders;

CREATE VIEW all_sales AS SELECT
    order_id AS id, customer_id AS customer, customer_name AS buyer, city,
    upper(country) AS country, status, quantity AS pieces, unit_price AS price,
    money((
        quantity * (unit_price * 100)::bigint * (100 - coalesce(discount * 100, 0)::bigint) + 50
    ) // 100) AS total,
    order_date AS day, updated_at AS changed_at, note AS remark
FROM orders;

CREATE VIEW earlier_sales AS
SELECT * REPLACE ('draft' AS status, 0 AS pieces, 0 AS total) FROM all_sales WHERE id % 4 = 0;

CREATE VIEW sales AS
FROM all_sales WHERE status <> 'cancelled'
UNION ALL FROM earlier_sales WHERE draw(id, 4, 10) = 0;

CREATE VIEW labels AS SELECT
    order_id AS id, customer_name AS buyer, upper(country) AS country,
    city || '/' || status AS label, unit_price AS price
FROM orders;

-- Of each hundred orders, their file lacks one, changes two and adds one.
CREATE VIEW their_orders AS SELECT * REPLACE (
    CASE WHEN order_id % 100 = 0 THEN order_id + {rows} ELSE order_id END AS order_id,
    CASE WHEN order_id % 100 = 31 THEN quantity + 1 ELSE quantity END AS quantity,
    CASE WHEN order_id % 100 = 67 THEN 'Disputed' ELSE note END AS note
) FROM orders_as_text;

CREATE VIEW differences AS
SELECT order_id AS id, 'changed' AS what FROM orders WHERE order_id % 100 IN (31, 67)
UNION ALL SELECT order_id, 'orders' FROM orders WHERE order_id % 100 = 0
UNION ALL SELECT order_id + {rows}, 'theirs' FROM orders WHERE order_id % 100 = 0;
"""


def connect(rows: int) -> duckdb.DuckDBPyConnection:
    """Return an in-memory database with the views for this number of orders."""
    views = duckdb.connect(config={"memory_limit": "1GB"})
    views.execute("SET TimeZone = 'UTC'; SET enable_progress_bar = false")
    views.execute(_VIEWS.format(seed=_SEED, rows=rows, last_copy=LAST_COPY))
    return views


def declaration(columns: Columns) -> str:
    """Return the column list of a CREATE TABLE statement."""
    return ", ".join(f"{name} {kind}" for name, kind in columns.items())

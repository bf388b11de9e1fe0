"""Row counts and order-independent checksums, which agree between PostgreSQL and DuckDB."""

from pathlib import Path
from typing import Any, NamedTuple

import duckdb

from tests.bench.bench_cluster import Disturbed
from tests.bench.bulk.orders import Columns


class Checksum(NamedTuple):
    rows: int
    digest: int
    """The sum of the first 60 bits of each row's MD5."""


def of_view(views: duckdb.DuckDBPyConnection, view: str, columns: Columns) -> Checksum:
    """Return the checksum of a DuckDB view or table function."""
    query = f"SELECT count(*), sum(('0x' || {_row_digest(columns)})::bigint) FROM {view}"
    [(rows, digest)] = views.execute(query).fetchall()
    return Checksum(rows, digest or 0)


def of_files(views: duckdb.DuckDBPyConnection, folder: Path, columns: Columns) -> Checksum:
    """Return the checksum of the Parquet or JSON Lines files in a folder."""
    if any(folder.rglob("*.parquet")):
        return of_view(views, f"read_parquet('{folder}/**/*.parquet')", columns)
    if any(folder.glob("*.jsonl")):
        return of_view(views, f"read_ndjson('{folder}/*.jsonl', columns={dict(columns)})", columns)
    return Checksum(0, 0)


async def of_table(client: Any, table: str, columns: Columns) -> Checksum:
    """Return the checksum of a PostgreSQL table."""
    rows, digest = await client.fetchrow(
        f"SELECT count(*), sum(('x' || {_row_digest(columns)})::bit(60)::bigint) FROM {table}"
    )
    return Checksum(rows, int(digest or 0))


def require_equal(actual: Checksum, expected: Checksum, what: str) -> None:
    """Raise `Disturbed` if the output differs from the correct one."""
    if actual != expected:
        raise Disturbed(
            f"{what} is wrong: it has {actual.rows:,} rows with checksum {actual.digest:x}, "
            f"but should have {expected.rows:,} rows with checksum {expected.digest:x}"
        )


def _row_digest(columns: Columns) -> str:
    cells = []
    for name, kind in columns.items():
        value = f'extract(epoch FROM "{name}")' if kind == "timestamptz" else f'"{name}"'
        # More digits than any column has, so that the cast does not round an error away.
        if kind.startswith(("decimal", "timestamptz")):
            value += "::decimal(18,6)"
        cells.append(f"coalesce({value}::text, '<null>')")
    return f"substr(md5(concat_ws('|', {', '.join(cells)})), 1, 15)"

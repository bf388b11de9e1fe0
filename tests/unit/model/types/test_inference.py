"""The column that each target creates for values without a declared type."""

import pytest

from molecule.component.conversions.sql_columns import columns_of_types
from molecule.connector_base.support.warehouses._column_types import TypeChoice, sql_type
from molecule.connector_base.support.warehouses.target import TypeTable
from molecule.connectors.singer.schemas import SchemaBuilder
from molecule.connectors.sql.schema.column_types import guess
from molecule.data.rows.columns import Column
from molecule.model.types.exact_number import ExactNumber


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ([True, None], ("boolean", "BOOLEAN", "boolean", "boolean")),
        ([1, -2], ("bigint", "BIGINT", "bigint", "number")),
        ([2**53, *range(300)], ("bigint", "BIGINT", "bigint", "integer")),
        ([-(2**63)], ("bigint", "HUGEINT", "bigint", "number")),
        ([1, 2**63], ("numeric", "HUGEINT", "numeric(38,0)", "number")),
        ([1, 0.5], ("numeric", "DOUBLE", "numeric(38,18)", "number")),
        ([2**53, 0.5], ("numeric", "VARCHAR", "numeric(38,18)", "number")),
        ([ExactNumber("0." + "1" * 20)], ("numeric", "VARCHAR", "numeric(38,20)", "number")),
        (["a", 1], ("text", "VARCHAR", "text", "number string")),
        (["a", [1]], ("jsonb", "JSON", "text", "array string")),
    ],
)
def test_postgresql_duckdb_warehouses_and_singer(values, expected):
    column, warehouse, singer = Column(values), TypeChoice(TypeTable(), {""}), SchemaBuilder()
    warehouse.observe(column)
    for value in values:
        singer.add(value, "")
    assert expected == (
        guess(column).spellings.postgresql,
        columns_of_types({"a": column.classes}, {})[0].kind,
        sql_type(warehouse.field("a")),
        " ".join(singer.schema()["type"][:-1]),
    )

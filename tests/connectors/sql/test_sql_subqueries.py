"""The order that an incremental load repeats around its statement."""

import pytest

from molecule.connectors.sql.dialects.subqueries import Subquery
from molecule.support import sql_tokens


@pytest.mark.parametrize(
    ("query", "order"),
    [
        ("SELECT o.* FROM o, p ORDER BY o.[a b] DESC, 2, p.id, o.id", "[a b] DESC, 2"),
        ("SELECT DISTINCT a AS b, max(c) d FROM t ORDER BY a, d", "b, d"),
        ("SELECT a + b, a + t.b FROM t ORDER BY b", ""),
        ("SELECT * FROM t ORDER BY lower(a)", ""),
        ("SELECT *, rank() OVER (ORDER BY a) FROM t WHERE a = 'ORDER BY a' -- ORDER BY a", ""),
    ],
)
def test_only_columns_of_the_result_are_ordered_outside(query, order):
    text = sql_tokens.read(query, "tsql")
    assert Subquery.with_outer_order(text).order.removeprefix("ORDER BY ") == order

"""A repair still asks about the refused lists that an earlier release has stored."""

import pytest

from molecule.migrations.bulk_refusals import may_be_partial

ERROR = "POST /a -> 200 no; the request %s a list, and the response has no result for each item"


@pytest.mark.parametrize(
    ("error", "joins_rows", "expected"),
    [
        (ERROR % "was", False, True),
        (ERROR % "held", True, True),
        (ERROR % "held", False, False),
        ("POST /a -> 200 no", True, False),
    ],
)
def test_only_a_list_of_records_may_be_partly_written(error, joins_rows, expected):
    assert may_be_partial("error_in_body", error, joins_rows=joins_rows) is expected

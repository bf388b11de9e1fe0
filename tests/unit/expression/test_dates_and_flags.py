"""Dates and flags as files and other systems write them."""

import pytest

from molecule.config import Limits
from molecule.expression.engine_factory import create_engine
from molecule.expression.expression import compile_one
from molecule.expression.names import Names
from molecule.migrations.expressions import as_0_8
from molecule.model.errors import StepError

ENGINE = create_engine("test", Limits())
MICROSECONDS = '$instant("2026-03-04 10:00:00.123456", "Europe/Berlin")'


@pytest.mark.parametrize(
    ("source", "right"),
    [
        ('"" < "2026-03-04"', None),
        ('"" > 0', None),
        ('"" * 2', None),
        ('$round_half_up("", 2)', None),
        ('$average(["1.50", "", "2.50"])', 2),
        ('"" < "a"', True),
        ('"2026-03-04" >= "2026-03"', True),
        ('$min(["2026-03-04", "", "2026-03-05"])', "2026-03-04"),
        (MICROSECONDS, "2026-03-04T09:00:00.123456Z"),
        ('$parse_date("2026-03-04 1.000250", "[Y]-[M]-[D] [s].[f]")', "2026-03-04T00:00:01.000250"),
        ('$parse_date(20260304, "[Y0001][M01][D01]")', "2026-03-04"),
        (
            '$parse_date("4 Mar 2026 10:00 GMT", "[D] [MNn] [Y] [H]:[m] [Z]")',
            "2026-03-04T10:00:00Z",
        ),
        ('"TRUE" = true', True),
        ('false = "false"', True),
        ('"false" != true', True),
        ('"yes" = true', False),
        ('"true" in [true]', True),
        ('"True" = "true"', False),
    ],
)
def test_a_value_is_read_as_what_it_stands_for(source, right):
    assert compile_one(source, ENGINE).of({}, {}, Names()) == right


@pytest.mark.parametrize(
    "source", ['"31.12.2025" < "01.01.2026"', '"12/31/2025" > $now()', '$sort(["1.2.2026", "x"])']
)
def test_a_local_date_is_not_ordered_as_text(source):
    with pytest.raises(StepError, match=r"read it with \$parse_date"):
        compile_one(source, ENGINE).of({}, {}, Names())


def test_a_key_keeps_its_milliseconds():
    key = as_0_8(compile_one(MICROSECONDS, ENGINE))
    assert key.of({}, {}, Names()) == "2026-03-04T09:00:00.123Z"

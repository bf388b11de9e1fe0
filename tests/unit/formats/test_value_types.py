"""Files get the types of calculated numbers, and readers never guess a century or a zone."""

from dataclasses import replace
from decimal import Decimal
from io import BytesIO

import openpyxl
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from molecule.formats.codecs import scalars
from molecule.model.codec import payload
from molecule.model.types.conversions import converter
from molecule.model.types.exact_number import ExactNumber
from molecule.model.types.field_types import CALCULATED
from tests.fakes.executions import documents
from tests.fakes.loads import Load

pytestmark = pytest.mark.slow

THIRD = ExactNumber("3." + "3" * 33)
HL7 = (
    "MSH|^~\\&|LAB||||20260701090000{offset}||ORU^R01|42|P|2.5\r"
    "PID|1||4711||Doe^Jane||19580203\r"
    "OBX|1|NM|GLU||5.1||||||F|||202607010815\r"
    "OBX|2|NM|GLU||5.2||||||F|||20260701081500+0200\r"
    "OBX|3|NM|GLU||5.3||||||F|||20260231\r"
)


async def run(steps, folder, values=(None,), declared=""):
    load = Load(f"steps: [{steps}]", {"files": ("file", f"{{root: {folder}}}")})
    given = documents(*({"v": value} for value in values))
    types = {"v": declared} if declared else {}
    load.input = payload.encode_documents([replace(one, types=types) for one in given])
    return await load.outcome()


async def written(folder, format_, values, declared, layout="{}"):
    steps = (
        f"{{id: c, type: combine, format: {format_}, layout: {layout}}}, "
        "{id: w, type: file.write, connection: files, path: out, format: bytes}"
    )
    error = (await run(steps, folder, values, declared)).error
    return error or BytesIO((folder / "out").read_bytes())


@pytest.mark.parametrize(
    ("values", "declared", "expected"),
    [
        ([3], CALCULATED, ["3"]),
        (["12.30", 3.3, THIRD], CALCULATED, ["12.3", "3.3", "3." + "3" * 18]),
        ([1, 0.1], "", ["1", "0.1"]),
    ],
)
async def test_parquet_has_one_decimal_type_for_all_usual_numbers(
    tmp_path, values, declared, expected
):
    column = pq.read_table(await written(tmp_path, "parquet", values, declared))["v"]
    assert (column.type, column.to_pylist()) == (
        pa.decimal128(38, 18),
        list(map(Decimal, expected)),
    )


@pytest.mark.parametrize(
    ("values", "declared", "expected"),
    [([THIRD], "double precision", [10 / 3]), ([1e-200, 0.5], "", [1e-200, 0.5])],
)
async def test_parquet_has_floats_if_they_are_declared_or_needed(
    tmp_path, values, declared, expected
):
    column = pq.read_table(await written(tmp_path, "parquet", values, declared))["v"]
    assert (column.type, column.to_pylist()) == (pa.float64(), expected)


@pytest.mark.parametrize("type_", ["timestamptz", "TIMESTAMPTZ"])
async def test_parquet_refuses_a_local_time_for_an_instant(tmp_path, type_):
    error = await written(
        tmp_path, "parquet", ["2026-07-01 08:15"], "", f"{{columns: {{v: {type_}}}}}"
    )
    assert "zone" in error


async def test_a_sheet_has_numbers_for_calculated_values(tmp_path):
    file = await written(tmp_path, "excel", ["12.30", 3, THIRD], CALCULATED)
    cells = [value for (value,) in openpyxl.load_workbook(file).active.values]
    assert cells == ["v", 12.3, 3, 3.33333333333333]


def test_declared_types_and_binary_formats_take_a_quotient():
    assert converter("double precision")(THIRD) == scalars.to_double(THIRD) == 10 / 3
    assert converter("numeric(38,18)")(THIRD) == "3." + "3" * 18
    assert scalars.to_unscaled(THIRD, 38, 18) == int("3" * 19)
    with pytest.raises(ValueError, match="at most 2 decimal places"):
        converter("numeric(10,2)")(THIRD)


async def test_a_two_digit_year_needs_its_century(tmp_path):
    (tmp_path / "in.csv").write_text("born\n03.02.58\n03.02.26\n")
    read = (
        "{id: r, type: file.read, connection: files, path: in.csv, format: csv, "
        "layout: {kinds: {born: date}, date_format: DD.MM.YY%s}}"
    )
    refused = await run(read % "", tmp_path)
    assert not refused.values
    assert "`first_year: 1950`" in refused.error + repr(refused.dead_letters)
    outcome = await run(read % ", first_year: 1950", tmp_path)
    assert outcome.values == [{"born": "1958-02-03"}, {"born": "2026-02-03"}]


@pytest.mark.parametrize(("offset", "iso"), [("-0500", "-05:00"), ("", "")])
async def test_the_offset_of_an_hl7_message_is_the_default_of_its_times(tmp_path, offset, iso):
    text = HL7.format(offset=offset).encode()
    (tmp_path / "in.hl7").write_bytes(text)
    steps = (
        "{id: r, type: file.read, connection: files, path: in.hl7, format: hl7}, "
        "{id: w, type: file.write, connection: files, path: out.hl7, format: hl7, output: keep}"
    )
    (message,) = (await run(steps, tmp_path)).values
    times = [one["f14"][0]["iso"] for one in message["OBX"]]
    assert times == [f"2026-07-01T08:15:00{iso}", "2026-07-01T08:15:00+02:00", "20260231"]
    assert message["PID"][0]["f7"][0]["iso"] == "1958-02-03"
    assert (tmp_path / "out.hl7").read_bytes() == text

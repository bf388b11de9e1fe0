"""Reading CSV in blocks gives the same records, warnings and errors as reading it by row."""

import gzip
import random

import pytest

from molecule.formats.layouts import read_layout
from molecule.formats.reading import MEMORY_LIMIT, read
from molecule.formats.records import BadRecord, ReadOptions, RecordBlock, UnreadableInput
from molecule.formats.streaming.long_files import read_long

ODD_FIELDS = [
    "", " ", "NA", " x ", '"a;b,c"', '"a""b"', '"two\nlines"', '"open', 'in"side', '"a"b', "\x1a",
    "a\rb", "\0", "x" * 300, "1.250", '="07"', ' "q"', "\u2028", "\u00a0", "1,5", '""', "4.1E+12",
]  # fmt: skip
ODD_LINES = [
    "",
    " ",
    ",,",
    ";;",
    "# note",
    "1",
    "1,2,3,4",
    "\x1a",
    "1,a,2\r3,b,4",
    "Total,,1",
    "id,name,amount",
    "Subtotal,,2",
    "--,----,---",
    "0,North Total,0.5",
    "site,name,land",
    "\nReturns,,",
    "\nsite,town,land",
]
LAYOUTS = [
    {}, {"nulls": [""]}, {"nulls": ["NA", ""]}, {"trim": True}, {"quote": "none"},
    {"footer_rows": 0}, {"footer_rows": 3}, {"kinds": {"id": "number"}, "nulls": ["NA"]},
    {"kinds": {"id": "text"}, "nulls": [""]}, {"first_row": 1},
]  # fmt: skip


def outcome(reader, chunks, layout, compression="none"):
    options = ReadOptions("csv", "utf-8", compression, 200, read_layout("csv", layout))
    results, blocks = [], 0
    try:
        for record in reader(chunks, options):
            if isinstance(record, RecordBlock):
                results += record.value.values()
                blocks += 1
            else:
                is_bad = isinstance(record, BadRecord)
                results.append((record.place, record.reason) if is_bad else record.value)
    except UnreadableInput as error:
        results.append(str(error))
    return (results, options.report.warnings), blocks


def messy_file(rng):
    mark, width = rng.choice(",;\t"), rng.choice([1, 3, 3, 3])
    mess, count = rng.choice([0, 0.003, 0.03]), rng.randrange(40, 260)
    tail = rng.choice(["", "", "", mark])
    lines = [mark.join(["id", "name", "amount"][:width])]
    for n in range(count):
        fields = [str(n), f"é{n}", f"{n}.5"][:width]
        fields = [rng.choice(ODD_FIELDS) if rng.random() < mess else text for text in fields]
        lines.append(rng.choice(ODD_LINES) if rng.random() < mess else mark.join(fields) + tail)
    total = f"Total{mark}{mark}{count * count / 2}{tail}"
    lines += rng.choice([[], [total], [total, "", ""], [f"Sum{mark}{mark}1"], ["", "end of file"]])
    end = rng.choice(["\n", "\n", "\r\n", "\r"])
    return (end.join(lines) + rng.choice(["", end])).encode()


@pytest.mark.parametrize("layout", LAYOUTS, ids=str)
def test_blocks_agree_with_rows_on_messy_files(layout):
    rng, blocks = random.Random(str(layout)), 0
    for _ in range(40):
        content, compression = messy_file(rng), rng.choice(["none", "none", "none", "gzip"])
        if compression == "gzip":
            content = gzip.compress(content)[: rng.choice([None, -30])]
        size = rng.choice([50, 700, 100_000])
        chunks = [content[at : at + size] for at in range(0, len(content), size)]
        actual, used = outcome(read_long, chunks, layout, compression)
        assert actual == outcome(read, chunks, layout, compression)[0], content
        blocks += used
    assert blocks > 20


def test_a_decompression_bomb_is_refused_but_the_same_rows_are_not(monkeypatch):
    monkeypatch.setattr(MEMORY_LIMIT, "bytes_max", 1_000_000)
    content = b"a,b\n" + b"1,2\n" * 20_000
    (results, _), _ = outcome(read_long, [gzip.compress(content)], {}, "gzip")
    assert "limit of 500 times" in results[-1]
    assert outcome(read_long, [content], {})[0] == ([{"a": "1", "b": "2"}] * 20_000, [])

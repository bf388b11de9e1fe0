"""Reading resumes from a position of release 0.2.0 without losing or repeating a record.

The cursors, numbers and batches in this module are the ones that release 0.2.0 produces.
"""

from dataclasses import replace
from io import BytesIO
from pathlib import Path

import openpyxl
import pytest

from molecule.connector_base.file.watch import file_records
from molecule.engine.checkpoints.stream_codec import records_to_reread
from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import ReadOptions, Record
from molecule.formats.resumable_reading import Mark
from molecule.formats.streaming_split import Cursor, PartReader
from molecule.migrations import split_batches
from molecule.model.document import Document, Stored
from molecule.model.naming.ids import DocumentId
from tests.components.trigger_fakes import Cluster
from tests.connectors.file.test_file_watch import live

CSV = b'id,text\n1,a\n,\n2,"open\n3,c\n4,"d, e"\n5,f\n,\n6,g\n7,h\n'
RECOVERED = [10**10 + 2, 2 * 10**10 + 2]


def a_book(*rows):
    book, content = openpyxl.Workbook(), BytesIO()
    for row in rows:
        book.active.append(row)
    book.save(content)
    return content.getvalue()


def numbers_by_line(content, format_):
    options = ReadOptions(format_, layout=read_layout(format_, None))
    return {record.line: record.number for record in read([content], options)}


def test_skipped_and_recovered_rows_do_not_shift_record_numbers():
    assert numbers_by_line(CSV, "csv") == {2: 0, 4: 2, 5: 2, 6: 2, 7: 3, 9: 5, 10: 6}
    assert numbers_by_line(b"Report\n\nid,n\n1,2\n3,4\n", "csv") == {4: 1, 5: 2}
    assert numbers_by_line(b"a,b\n1,2\r3,4\n5,6\n", "csv") == {2: 0, 3: 1}
    book = a_book(["Report"], [], ["id", "n"], [1, 2], [" "], [3, 4])
    assert numbers_by_line(book, "excel") == {4: 1, 6: 3}


def test_edi_segments_that_the_release_rejects_do_not_shift_record_numbers():
    content = (
        b"UNB+UNOC:3+A+B+260301:1200+42'U\nNH+1+ORDERS'BGM+1'UNT+3+1'"
        b"UNH+2+ORDERS'BGM+2'UN\nT+3+2'UNH+3+ORDERS'BGM+3'UNT+3+3'UNZ+3+42'"
    )
    options = ReadOptions("edifact", layout=read_layout("edifact", {"wrapped": True}))
    assert [record.number for record in read([content], options)] == [2, 3, 4]
    legacy = read([content], replace(options, readers=split_batches.readers_of({})))
    assert [record.number for record in legacy if isinstance(record, Record)] == [4]


@pytest.mark.parametrize(
    ("rows", "layout", "today", "restored"),
    [
        ([["Report"], ["id", "n"], [1, 2]], None, [{"id": 1, "n": 2}], []),
        ([["n"], [1, " "], [2]], None, [{"n": 1}, {"n": 2}], [{"n": 2}]),
        ([[None, 1]], {"header": False, "columns": ["n"]}, [{"n": 1}], []),
        (
            [["id", "n"], ["a", 1], ["b", 2], ["Total", 3]],
            None,
            [{"id": "a", "n": 1}, {"id": "b", "n": 2}],
            [{"id": "a", "n": 1}, {"id": "b", "n": 2}, {"id": "Total", "n": 3}],
        ),
    ],
    ids=["title", "space outside", "margin", "totals"],
)
def test_a_restored_excel_batch_has_the_rows_that_the_release_read(rows, layout, today, restored):
    options = ReadOptions("excel", layout=read_layout("excel", layout))
    for readers, expected in ((None, today), (split_batches.readers_of({}), restored)):
        records = read([a_book(*rows)], replace(options, readers=readers))
        assert [record.value for record in records if isinstance(record, Record)] == expected


@pytest.mark.parametrize(
    ("format_", "content", "restored"),
    [
        ("csv", b"k;n\nA;1.250\nB;2,5\n\xfc;3\nC;4\n", [("A", 1.25), ("C", 4)]),
        ("csv", b"k;n\nA;1\nSubtotal;1\nB;2\n", [("A", 1), ("Subtotal", 1), ("B", 2)]),
        ("excel", a_book(["k", "n"], ["A", "2,5"], ["Total", 9]), [("Total", 9)]),
    ],
    ids=["notation and charset", "subtotal", "excel"],
)
def test_a_batch_of_release_0_8_has_the_rows_that_it_read(format_, content, restored):
    layout = read_layout(format_, {"kinds": {"n": "decimal"}})
    readers = split_batches.readers_of({"legacy": False})
    records = read([content], ReadOptions(format_, layout=layout, readers=readers))
    assert [tuple(one.value.values()) for one in records if isinstance(one, Record)] == restored


def test_a_later_checkpoint_keeps_the_readers_of_its_batch():
    for readers in (None, *map(split_batches.readers_of, ({}, {"legacy": False}))):
        assert split_batches.readers_of(split_batches.readers_entry(readers)) == readers


@pytest.mark.parametrize(
    ("format_", "content", "began", "cursor", "batch", "rest"),
    [
        ("csv", CSV, [0, 0, 0, 0, 0], [2, 0, 0, 0, 1], [0, 1], [*RECOVERED, 3, 5, 6]),
        ("csv", CSV, [3, 0, 0, 0, 1], [6, 39, 7, 4, 1], [3, 4, 5], [6]),
        ("csv", CSV, [0, 0, 0, 0, 0], [4, 0, 0, 0, 1], [0, 1, 3], [5, 6]),
        ("excel", a_book(["n"], [1], [" "], [2], [3]), [0] * 5, [3, 0, 0, 0, 1], [0, 1, 2], [3]),
    ],
    ids=["before stray quote", "at a mark", "after stray quote", "excel"],
)
def test_a_split_restores_its_batch_and_continues_after_it(
    *, format_, content, began, cursor, batch, rest
):
    document = Document(DocumentId("0"), Stored("rows", []))
    options = ReadOptions(format_, layout=read_layout(format_, None))

    def take(start, **limit):
        reader = PartReader(document, options, lambda at: iter([content[at:]]), start)
        parts = reader.take(size=1, **limit)
        return [int(part.id.removeprefix("0.")) for part in parts.documents], parts.cursor

    frame = {"streamed": "rows", "scope": 1, "next": 0, "began": began, "cursor": cursor}
    (stored,) = records_to_reread([{"documents": [], "inner": frame}], lambda _: [document])
    assert take(stored.cursor, until=stored.until)[0] == batch
    assert take(Cursor(cursor[0], Mark(*cursor[1:4])))[0] == rest


@pytest.mark.parametrize("dies_at", range(-1, 8))
async def test_a_watcher_submits_each_recovered_row_once(tmp_path: Path, monkeypatch, dies_at):
    monkeypatch.setattr(file_records, "_BATCH", 1)
    (tmp_path / "flights-1.csv").write_bytes(CSV)
    cluster = Cluster()
    await live(tmp_path, cluster, dies_at=dies_at)
    await live(tmp_path, cluster)
    ids = {
        int(key.rpartition("/")[2]): submission.documents[0].value["id"]
        for key, submission in cluster.executions.items()
    }
    assert ids == {0: "1", RECOVERED[0]: "3", RECOVERED[1]: "4", 3: "5", 5: "6", 6: "7"}
    assert len(cluster.bad) == 1

"""A bad record keeps all of its content for its dead letter."""

import pytest

from molecule.formats.edi.layout import EdiLayout
from molecule.formats.edi.standards import DELIMITERS, EDIFACT
from molecule.formats.reading import read
from molecule.formats.records import BadRecord, ReadOptions

LONG = b"x" * 5_000
UNB = b"UNB+UNOC:3+A+B+260101:1200+1'"


@pytest.mark.parametrize(
    ("form", "before", "bad", "after"),
    [
        ("csv", b"a,b\n1,2\n", b"1,%b,3\n" % LONG, b"3,4\n"),
        ("json_lines", b"{}\n", b'{"a": %b}\n' % LONG, b"{}\n"),
        ("json", b"", b'{"a": %b}' % LONG, b""),
        ("edifact", UNB, b"UNH+1+ORDERS:D:96A:UN'FTX+%b'UNT+9+1'" % LONG, b"UNZ+1+1'"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_long_bad_record_is_kept_whole(form, before, bad, after):
    layout = EdiLayout(EDIFACT, DELIMITERS[form]) if form == "edifact" else None
    records = read([before + bad + after], ReadOptions(form, layout=layout))
    assert [one.content for one in records if isinstance(one, BadRecord)] == [bad]

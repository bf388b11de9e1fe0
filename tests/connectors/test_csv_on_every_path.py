"""Every way to receive a CSV file gives the same records and reports the same warning."""

import base64
import json

import pytest

from molecule.definition.resources.lookup_tables import read_table
from molecule.definition.syntax.findings import Findings
from molecule.model.errors import StepError
from tests.components.builders import a_context, a_document, a_step
from tests.components.trigger_fakes import Cluster, Context
from tests.components.triggers.test_messages import a_message, take
from tests.connectors.file.test_file_watch import a_trigger, live
from tests.connectors.test_layout_field import performed

CONTENT = "Prices;;\r;;\rcode ;name;\rDE;Köln;\rFR;Nice;\r;;\r".encode("utf-16")
RECORDS = [{"code": "DE", "name": "Köln"}, {"code": "FR", "name": "Nice"}]
WARNING = "the lines above the header on line 3 were skipped as a title"
FILE = {"name": "Prices.CSV", "media_type": "text/csv", "content": CONTENT}
LOGO = {"name": "logo.png", "media_type": "image/png", "content": b"\x89PNG"}


def split(value, fields="", context=None):
    step = a_step(f"{{type: split, format: csv, {fields}}}").component
    return [part.document.value for part in step.process(a_document(value), context or a_context())]


async def test_file_read(tmp_path):
    (tmp_path / "a").write_bytes(CONTENT)
    reply = await performed(tmp_path, "{type: file.read, connection: i, path: a, format: csv}", {})
    assert list(reply.values) == RECORDS
    assert WARNING in reply.detail


@pytest.fixture
def warnings(monkeypatch):
    reported = []
    monkeypatch.setattr(Context, "report_warning", lambda _, message: reported.append(message))
    return reported


async def test_watcher(tmp_path, warnings):
    (tmp_path / "flights-1.csv").write_bytes(CONTENT)
    cluster = Cluster()
    await live(tmp_path, cluster, a_trigger())
    assert (cluster.values(), cluster.bad) == (RECORDS, [])
    (warning,) = warnings
    assert warning.startswith(f"flights-1.csv: {WARNING}")


async def test_broker_messages_report_a_warning_once(warnings):
    cluster = Cluster()
    await take(cluster, a_message(CONTENT, "1"), a_message(CONTENT, "2"), format="csv")
    assert cluster.values() == RECORDS * 2
    (warning,) = warnings
    assert WARNING in warning


@pytest.mark.parametrize(
    ("value", "fields"),
    [
        (CONTENT, ""),
        ({"body": CONTENT.decode("utf-16")}, "from: body"),
        ({"upload": FILE}, "from: upload"),
        ({"attachments": [LOGO, FILE]}, "from: attachments, files: '*.csv'"),
        (FILE | {"content": base64.b64encode(CONTENT).decode()}, "from: content"),
    ],
)
def test_split(value, fields):
    context = a_context()
    assert split(value, fields, context) == RECORDS
    assert WARNING in context.lines[0]


def test_lookup_table():
    findings = Findings("t.csv", limit=9)
    table = read_table("t", CONTENT, findings)
    assert (table.columns, list(table.rows.values())) == (("code", "name"), RECORDS)
    assert [warning.what for warning in findings.warnings] == [WARNING]


def test_an_ambiguous_lookup_table_is_refused_with_a_fix_that_it_can_use():
    findings = Findings("t.csv", limit=9)
    assert read_table("t", b"a;b|c\n1;2|3\n", findings) is None
    assert "sep=;" in findings.errors[0].hint


def test_a_bad_value_names_the_attachment_its_line_and_its_column():
    layout = json.dumps({"kinds": {"name": "number"}})
    with pytest.raises(StepError, match=r"Prices\.CSV:4:2: column 'name': expected a number"):
        split({"attachments": [FILE]}, f"from: attachments, layout: {layout}")


def test_an_email_without_a_matching_attachment_is_an_error():
    with pytest.raises(StepError, match=r"no file matches \*\.csv; the files are: logo\.png"):
        split({"attachments": [LOGO]}, "from: attachments, files: '*.csv'")

"""An XML document of another kind never passes as loaded."""

import pytest

from molecule.model.errors import StepError
from tests.components.builders import a_context, a_document, a_step
from tests.components.trigger_fakes import Cluster
from tests.connectors.file.test_file_watch import a_trigger, live, names
from tests.fakes.loads import Load

NOTE = "<CreditNote><ID>C-1</ID></CreditNote>"
READ = "format: xml, layout: {record: Invoice}"


@pytest.mark.parametrize("per", ["document", "event"])
async def test_a_watched_credit_note_moves_to_the_failed_folder(tmp_path, per):
    (tmp_path / "x1.xml").write_text("<Invoice><ID>I-1</ID></Invoice>")
    (tmp_path / "x2.xml").write_text(NOTE)
    (tmp_path / "x3.xml").write_text("<Invoices/>")
    cluster = Cluster(finished=True)
    trigger = a_trigger(per=per, pattern="x*.xml", format="xml", layout={"record": "Invoice"})
    await live(tmp_path, cluster, trigger, rounds=8)
    assert names(tmp_path) == ["done/x1.xml", "done/x3.xml", "failed/x2.xml"]
    assert cluster.values() == [{"ID": {"_": "I-1"}}]


async def test_reading_a_credit_note_fails(tmp_path):
    (tmp_path / "a.xml").write_text(NOTE)
    read = f"{{id: r, type: file.read, connection: f, path: a.xml, {READ}}}"
    load = Load(f"steps: [{read}]", {"f": ("file", f"{{root: {tmp_path}}}")})
    assert (await load.outcome()).state == "FAILED"


def test_splitting_a_credit_note_fails():
    with pytest.raises(StepError, match="the file has CreditNote"):
        a_step(f"{{type: split, {READ}}}").component.process(a_document(NOTE), a_context())

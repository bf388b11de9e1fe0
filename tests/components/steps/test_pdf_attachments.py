"""`data.decompress` takes the attached files out of a PDF."""

import zlib
from io import BytesIO

import pytest
from pypdf import PdfWriter
from pypdf.generic import NameObject, NumberObject

from molecule.model.errors import StepError
from tests.components.builders import a_context, a_document, a_step

INVOICE = b"<CrossIndustryInvoice><ID>7</ID></CrossIndustryInvoice>"
FILES = {"factur-x.xml": INVOICE, "../terms.txt": b"net 30"}


def a_pdf(files=FILES, password=None, size=None):
    writer, output = PdfWriter(), BytesIO()
    writer.add_blank_page(10, 10)
    for name, content in files.items():
        attachment = writer.add_attachment(name, zlib.compress(content, 1))
        attachment.pdf_object["/EF"]["/F"][NameObject("/Filter")] = NameObject("/FlateDecode")
        attachment.size = NumberObject(size or len(content))
    if password is not None:
        writer.encrypt(password, "owner", algorithm="AES-128")
    writer.write(output)
    return output.getvalue()


def taken(pdf, fields=""):
    step = a_step(f"{{type: data.decompress, as: pdf, {fields}}}").component
    return step.process(a_document(pdf), a_context())


@pytest.mark.parametrize("password", [None, ""])
def test_the_invoice_of_a_pdf_is_read(password):
    xml = taken(a_pdf(password=password), "members: '*.xml'").document
    split = a_step("{type: split, format: xml, layout: {record: CrossIndustryInvoice}}").component
    assert [one.document.value for one in split.process(xml, a_context())] == [{"ID": {"_": "7"}}]


def test_all_attachments_have_names_without_folders():
    files = [one.document.value for one in taken(a_pdf(), "with_names: true")]
    assert {one["name"]: one["content"] for one in files} == {
        "factur-x.xml": INVOICE,
        "terms.txt": b"net 30",
    }


@pytest.mark.parametrize(
    ("pdf", "fields", "reason"),
    [
        (lambda: a_pdf({}), "", "the PDF has: none"),
        (a_pdf, "", "several attachments"),
        (a_pdf, "with_names: true, bytes_max: 58", "more than 58 bytes"),
        (lambda: a_pdf({"a": bytes(65 * 1024 * 1024)}), "", "Limit reached"),
        (lambda: a_pdf(password="secret"), "", "needs a password"),
        (lambda: a_pdf(size=999), "members: '*.xml'", "factur-x.xml is damaged"),
        (lambda: a_pdf()[:200], "", "cannot be read"),
        (lambda: INVOICE, "", "cannot be read"),
    ],
)
def test_a_pdf_without_the_one_whole_attachment_fails(pdf, fields, reason):
    with pytest.raises(StepError, match=reason):
        taken(pdf(), fields)

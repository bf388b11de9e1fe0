"""`xml.validate` checks documents against the XSD files that a version contains."""

import codecs
from pathlib import Path

import pytest
import yaml

from molecule.cli.client import repository_files
from molecule.definition import package
from molecule.formats.xml.schema import load_schema
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.components.builders import REGISTRY, a_context, a_document

FILES = repository_files.read(Path(__file__).parents[3] / "docs/examples/iso20022")
PAYMENT = yaml.safe_load(FILES["tests/send-payments.yaml"])["cases"][0]["input"]["xml"]
MAIN, TYPES = "schemas/pain.001.xsd", "schemas/types.xsd"


def validate(content, files=FILES):
    built = package.build(files, "dev", REGISTRY)
    assert not built.findings
    process = package.open_package(built.versions[0].package, built.environment_settings, REGISTRY)
    step = process.definition.steps[0].component
    return step.process(a_document({"xml": content}), a_context()).document.value["xml"]


def violations(content):
    with pytest.raises(StepError) as raised:
        validate(content)
    assert (raised.value.error_class, raised.value.error_code) == (ErrorClass.DATA, "invalid_xml")
    return raised.value.facts["response"]["violations"]


@pytest.mark.parametrize("charset", ["utf-8", "utf-16", "iso-8859-1"])
def test_valid_documents_pass_unchanged_in_any_encoding(charset):
    text = f'<?xml version="1.0" encoding="{charset}"?>\r\n' + PAYMENT.replace("P-1", "Käse")
    assert validate(text) == text
    assert validate(text.encode(charset)) == text.encode(charset)


def test_schemas_may_have_any_encoding():
    files = {MAIN: codecs.BOM_UTF8 + FILES[MAIN], TYPES: FILES[TYPES].decode().encode("utf-16")}
    assert validate(PAYMENT, FILES | files) == PAYMENT


def test_violations_have_a_line_and_a_path():
    amount, iban = violations(PAYMENT.replace("12.50", "-1").replace("DE89", "de89"))
    transfer = "/Document/CstmrCdtTrfInitn/PmtInf/CdtTrfTxInf"
    assert (amount["line"], amount["path"]) == (7, f"{transfer}/Amt/InstdAmt")
    assert (iban["line"], iban["path"]) == (8, f"{transfer}/CdtrAcct/Id/IBAN")
    assert "[A-Z]{2}" in iban["message"]


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        ("", "invalid XML"),
        (PAYMENT[:-20], "invalid XML"),
        ('<!DOCTYPE Document [<!ENTITY id "P">]>' + PAYMENT.replace("P-1", "&id;"), "entities"),
        (PAYMENT.replace("001.09", "001.03"), "pain.001.001.03"),
    ],
)
def test_unreadable_documents_are_invalid(content, reason):
    assert reason in violations(content)[0]["message"]


@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        (b"types.xsd", b"missing.xsd", "line 6: schemas/missing.xsd is not a file"),
        (b"types.xsd", b"../environments/dev.yaml", "not a file in the repository's schemas/"),
        (b"types.xsd", b"https://schemas.invalid/types.xsd", "is not fetched"),
        (b'type="Header"', b'type="Heading"', "schemas/pain.001.xsd: line 14"),
    ],
)
def test_schema_errors_are_found_when_building(old, new, reason):
    (finding,) = package.build(
        FILES | {MAIN: FILES[MAIN].replace(old, new)}, "dev", REGISTRY
    ).findings
    assert reason in str(finding)


@pytest.mark.parametrize("main", ["schemas/main.xsd", "schemas/part.xsd"])
def test_a_schema_may_declare_entities(main):
    start = '<schema xmlns="http://www.w3.org/2001/XMLSchema">'
    doctype = '<!DOCTYPE schema SYSTEM "XMLSchema.dtd" [<!ENTITY kind "int"><!ENTITY % p "">]>'
    files = {
        "schemas/main.xsd": f'{start}<include schemaLocation="part.xsd"/></schema>'.encode(),
        "schemas/part.xsd": f'{doctype}{start}<element name="n" type="&kind;"/></schema>'.encode(),
    }
    schema = load_schema(main, files)
    assert schema.violations("<n>1</n>") == []
    assert "xs:int" in schema.violations("<n>one</n>")[0].message

"""The `molecule schema` commands, with each importer."""

import json
import zipfile

import pytest
import yaml

from molecule.cli.client import repository_files
from molecule.formats.schemas.schema_files import load_named

pytestmark = pytest.mark.slow

API = """\
openapi: 3.0.3
paths:
  /orders:
    post:
      operationId: create
      requestBody: {content: {application/json: {schema: {$ref: "#/components/schemas/Order"}}}}
components:
  schemas:
    Order:
      type: object
      required: [id, total]
      properties:
        id: {type: integer, readOnly: true}
        total: {$ref: "common.yaml#/Money"}
        parent: {nullable: true, allOf: [{$ref: "#/components/schemas/Order"}]}
"""
XSD = '<schema xmlns="http://www.w3.org/2001/XMLSchema" xmlns:o="o" targetNamespace="o">%s</schema>'
XSD_FILES = {
    "in/main/order.xsd": XSD
    % '<include schemaLocation="../common/types.xsd"/><element name="Order" type="o:T"/>',
    "in/common/types.xsd": XSD
    % '<complexType name="T"><sequence><element name="n" type="int"/></sequence></complexType>',
}
PROFILE = """\
<Component componentId="1" name="Order" type="profile.xml"><object><XMLProfile><DataElements>
<XMLElement key="1" name="Order" useNamespace="9"><XMLAttribute key="2" name="id"/>
<XMLElement key="3" name="Line" maxOccurs="-1">
<XMLElement key="4" name="Price" dataType="number"><XMLAttribute key="5" name="unit"/></XMLElement>
</XMLElement></XMLElement></DataElements>
<Namespaces><XMLNamespace key="9" name="urn:o" prefix="o"/></Namespaces>
</XMLProfile></object></Component>
"""
ORDER = '<o:Order xmlns:o="urn:o" id="07"><Line><Price unit="EUR">9.5</Price></Line></o:Order>'


def run_import(shell, files, *arguments):
    for path, text in files.items():
        (shell.folder / path).parent.mkdir(parents=True, exist_ok=True)
        (shell.folder / path).write_text(text)
    return shell.run("schema", "import", "--name", "s", *arguments)


def imported(shell, files, *arguments):
    result = run_import(shell, files, *arguments)
    assert result.code == 0, result.stderr
    return load_named("s", repository_files.read(shell.folder, needs_processes=False))


def fields(shell):
    return yaml.safe_load(shell.run("schema", "show", "s").stdout)["fields"]


def test_a_csv_sample_gives_types_and_check_finds_its_bad_row(shell):
    text = "sku,bin,price,stock,day\n417,01,10,1,2025-01-31\n418,12,n/a,2,\n419,13,12,3,\n"
    schema = imported(shell, {"a.csv": text}, "a.csv")

    assert 'rejects 1 of the 3 sample values, such as "n/a"' in shell.history[-1].stderr
    assert list(fields(shell).values()) == ["text", "text", "decimal", "integer", "date"]
    checked = shell.run("schema", "check", "s", "a.csv")
    assert checked.code == 1
    assert 'price: expected a number, got "n/a"' in checked.stdout
    assert "2 valid, 1 rejected" in checked.stderr
    assert schema.version in shell.run("schema", "list").stdout


def test_an_ambiguous_number_or_date_in_a_sample_stays_text(shell):
    imported(shell, {"a.csv": "stock;day\n1.200;01/02/2025\n7;03/02/2025\n"}, "a.csv")

    assert shell.history[-1].stderr.count("in a local format") == 2
    assert fields(shell) == {"stock": "text", "day": "text"}


def test_json_samples_are_merged_and_replace_a_schema_only_on_request(shell):
    files = {"a.json": '{"zip": "123", "lines": {"n": 1}}', "b.json": '{"lines": [{"n": 1.5}]}'}
    imported(shell, files, "a.json")

    assert "--replace" in run_import(shell, {}, *files).stderr
    imported(shell, {}, *files, "--replace")
    assert fields(shell) == {"zip": "text", "lines": {"items": {"fields": {"n": "decimal"}}}}


def test_an_xml_sample_reports_the_elements_that_might_repeat(shell):
    imported(shell, {"a.xml": ORDER}, "a.xml")
    assert "never repeat in the samples: Line" in shell.history[-1].stderr

    schema = imported(shell, {}, "a.xml", "--list", "Line", "--replace")
    assert "Price" in schema.shape.fields["Line"].items.fields


def test_an_openapi_body_keeps_its_rules_and_includes(shell):
    money = "Money: {type: number, minimum: 0, exclusiveMinimum: true}"
    files = {"api.yaml": API, "common.yaml": money}
    assert "Order, create.request" in run_import(shell, files, "api.yaml").stderr

    schema = imported(shell, {}, "api.yaml", "--select", "create.request")

    assert schema.conform({"total": "9.5", "parent": None}) == {"total": 9.5, "parent": None}
    assert schema.validation_errors({"total": 1, "parent": {"total": 0}}) == [
        "parent.total: expected more than 0, got 0"
    ]


@pytest.mark.parametrize(
    ("reference", "reason"),
    [("https://example.invalid/x.json", "URLs are not fetched"), ("../../x.json", "--root")],
)
def test_a_distant_reference_is_read_only_if_the_user_names_its_file(shell, reference, reason):
    files = {"a/b/schema.json": json.dumps({"$ref": reference}), "x.json": '{"type": "integer"}'}

    assert reason in run_import(shell, files, "a/b/schema.json").stderr
    assert not (shell.folder / "schemas").exists()
    assert imported(shell, {}, *files).conform("7") == 7


@pytest.mark.parametrize("source", ["in/main/order.xsd", "all.zip"])
def test_an_xsd_is_copied_with_its_includes(shell, source):
    with zipfile.ZipFile(shell.folder / "all.zip", "w") as archive:
        for path, text in XSD_FILES.items():
            archive.writestr(path, text)

    schema = imported(shell, XSD_FILES, source)

    assert sorted(schema.files)[1:] == ["schemas/s/common/types.xsd", "schemas/s/main/order.xsd"]
    assert schema.conform({"n": "7"}) == {"n": 7}


@pytest.mark.parametrize(
    "files",
    [
        {"o.json": '{"type": "record", "name": "O", "fields": [{"name": "n", "type": "int"}]}'},
        {
            "p/shop/v1/o.proto": 'syntax = "proto3"; import "shop/v1/m.proto"; '
            "message O { int32 n = 1; M m = 2; }",
            "p/shop/v1/m.proto": 'syntax = "proto3"; message M { string unit = 1; }',
        },
    ],
)
def test_avro_and_protobuf_files_are_copied(shell, files):
    schema = imported(shell, files, next(iter(files)))

    assert set(files.values()) < set(schema.files.values())
    assert schema.conform({"n": "7"}) == {"n": 7}


def test_a_boomi_profile_reads_and_writes_its_documents(shell):
    from molecule.formats.bodies import decode_body, encode_body

    schema = imported(shell, {"profile.xml": PROFILE}, "profile.xml")
    value, _ = decode_body(ORDER, "xml", schema)

    assert value == {"_id": "07", "Line": [{"Price": 9.5, "Price_unit": "EUR"}]}
    assert ORDER.encode() in encode_body(value, "xml", schema)

"""`molecule connector import`, and the translation of OpenAPI descriptions."""

import asyncio
import json
from pathlib import Path

import pytest

from molecule.cli import main
from molecule.component.conversions import plain_yaml
from molecule.definition.imported import connector_file, file_writer
from molecule.model.errors import InvalidConfig
from tests.components.fake_server import serving
from tests.connectors.openapi import shop

SWAGGER = """\
swagger: "2.0"
host: files.example.com
basePath: /api
securityDefinitions:
  login: {type: oauth2, flow: application, tokenUrl: /token}
  old: {type: apiKey, in: query, name: key}
paths:
  /files:
    post:
      operationId: files/upload
      parameters:
        - {name: tags, in: query, type: array, items: {type: string}, collectionFormat: pipes}
        - {name: file, in: formData, type: file, required: true}
      responses: {200: {schema: {$ref: "#/definitions/File"}}}
definitions: {File: {properties: {size: {type: integer}}}}
"""
BOMB = "openapi: 3.0.0\na0: &a0 [x]\n" + "".join(
    f"a{n + 1}: &a{n + 1} [{', '.join([f'*a{n}'] * 9)}]\n" for n in range(12)
)


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("api.yaml").write_text(shop.SHOP)

    def run(*arguments, spec="api.yaml", code=0):
        assert main.main(["connector", "import", spec, "--name", "shop", *arguments]) == code
        return "".join(capsys.readouterr())

    return run


def read():
    return connector_file.read(Path("connectors/shop.yaml").read_bytes())


def test_the_printed_step_lints_with_the_starter_connection(run):
    step = run("--operation", "getOrder").partition("as a step:\n")[2]
    Path("processes").mkdir()
    Path("processes/p.yaml").write_text(f"molecule: 2\nprocess: p\nsteps:{step}")

    assert main.main(["process", "lint"]) == 0
    assert main.main(["process", "graph", "p"]) == 0
    assert "header: X-Key" in Path("connections/shop.yaml").read_text()
    assert "https://eu.example.com/v1" in Path("environments/dev.yaml").read_text()


def test_the_starter_connection_uses_a_stored_credential(run):
    assert "molecule credential set shop-key" in run()
    assert "credential: shop-key" in Path("environments/dev.yaml").read_text()


def test_a_description_without_a_server_gets_an_address_that_never_resolves():
    imported = shop.imported(SWAGGER.replace("host: files.example.com", ""))
    assert imported.addresses["base_url"] == "https://replace-me.invalid/api"


def test_a_reimport_keeps_the_selection_and_overrides_and_lists_changes(run):
    run("--tag", "orders")
    with Path("connectors/shop.yaml").open("a") as file:
        file.write("overrides: {createOrder: {effect: once}}\n")
    assert "no operation changed" in run()
    Path("api.yaml").write_text(shop.SHOP.replace("listOrders", "find").replace("note", "memo"))

    assert run().splitlines()[1:] == [
        "shop.createOrder: changed: output, input body",
        "shop.find: added",
        "shop.listOrders: removed",
    ]
    assert read().operation("createOrder").effect == "once"


def test_list_and_a_misspelled_selection_write_nothing(run):
    assert "cancelOrder" in run("--list")
    assert "did you mean orders?" in run("--tag", "order", code=1)
    assert not Path("connectors").exists()


async def test_a_remote_reference_is_fetched_only_if_asked(run):
    requests = []

    async def answer(reader, writer):
        requests.append(await reader.readuntil(b"\r\n\r\n"))
        writer.write(b"HTTP/1.0 200 OK\r\n\r\nproperties: {remote: {type: string}}")

    async with serving(answer) as port:
        text = shop.SHOP.replace("#/components/schemas/Order", "near.yaml")
        Path("api.yaml").write_text(text)
        Path("near.yaml").write_text(f"items: {{$ref: 'http://127.0.0.1:{port}/order.yaml'}}")
        assert "at near.yaml#/items" in await asyncio.to_thread(run)
        assert not requests
        await asyncio.to_thread(run, "--fetch-references")

    assert len(requests) == 1
    assert {"properties": {"remote": {"type": "string"}}} in read().api.schemas.values()


def test_openapi_2():
    imported = shop.imported(SWAGGER)
    operation = imported.file.api.operations["files.upload"]
    assert operation.binding["content_type"] == "multipart/form-data"
    assert operation.inputs["tags"].binding == {"in": "query", "style": "pipeDelimited"}
    assert list(imported.file.api.schemas) == ["File"]
    assert imported.addresses == {
        "base_url": "https://files.example.com/api",
        "token_url": "https://files.example.com/token",
        "credential": "shop-secret",
    }
    assert [one.location for one in imported.unsupported] == ["#/securityDefinitions/old"]


def test_openapi_3_1():
    text = shop.SHOP.replace("3.0.3", "3.1.0") + "webhooks: {paid: {}}\n"
    imported = shop.imported(text.replace("string, nullable: true", "[string, 'null']"))
    assert imported.file == shop.imported().file
    assert [one.location for one in imported.unsupported] == ["#/webhooks/paid"]


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_the_encoding_and_format_do_not_matter(encoding):
    text = shop.SHOP.replace("Shop,", "Café,")
    as_json = json.dumps(plain_yaml.load(text), ensure_ascii=False)
    for variant in (text.replace("\n", "\r\n"), as_json):
        assert shop.imported(variant.encode(encoding)).file == shop.imported(text).file
    with pytest.raises(InvalidConfig, match="is not valid UTF-8; save the file as UTF-8"):
        shop.imported(text.encode("cp1252"))


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("<html>Sign in</html>", "not a supported kind"),
        ('{"openapi": "3.0.0",\n"paths": {', "line 2: invalid JSON"),
        ("openapi: 4.0.0", "2.0, 3.0 and 3.1 are supported"),
        ("openapi: 3.0.0\npaths: [1]", "no operations"),
        ("openapi: 3.0.0\npaths: {/a: {$ref: '#/paths/~1a'}}", "circular"),
        ("openapi: 3.0.0\na: &a [*a]", "contains itself"),
        ("openapi: 3.0.0\na: " + "[" * 500, "nested deeper"),
        (BOMB, "aliases expand"),
    ],
    ids=range(8),
)
def test_malformed_descriptions_are_refused(text, message):
    with pytest.raises(InvalidConfig, match=message):
        shop.imported(text)


def test_any_text_survives_in_a_connector_file():
    texts = ["", "no", "1e3", "a: b", " a", "#", "*a", "a\nb", "\x85\u2028\x7f", "😀", "x" * 200]
    data = {"a": {text: [{"b": texts, "c": [texts]}, 1.5, None] for text in texts}}
    assert plain_yaml.load(file_writer.to_yaml(data)) == data


def test_a_misspelt_parameter_location_is_named(run):
    Path("api.yaml").write_text(shop.SHOP.replace("status, in: query", "status, in: Query"))
    assert "`in` must be one of path, query, header, cookie" in run()


def test_names_in_any_script_are_kept():
    text = SWAGGER.replace("files/upload", "Файлы/загрузить всё").replace(
        "name: tags", "name: 标签"
    )
    written = file_writer.write(shop.imported(text).file).encode()
    ((name, operation),) = connector_file.read(written).api.operations.items()
    assert (name, list(operation.inputs)) == ("Файлы.загрузить_всё", ["标签", "body"])

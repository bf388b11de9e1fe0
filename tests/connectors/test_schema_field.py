"""Every component with a format applies its `schema`. The cases come from the registry."""

import json
from types import SimpleNamespace

import pytest

from molecule.config import Limits
from molecule.connector_base.file.read import BaseRead
from molecule.connector_base.file.watch.file_trigger import FileTrigger
from molecule.connector_base.file.write import BaseWrite
from molecule.formats.reading import read
from molecule.model.errors import StepError
from tests.components.builders import REGISTRY, a_call, a_context, a_document
from tests.fakes.loads import Load, same_with_and_without_batches
from tests.fakes.schema_files import (
    ITEM,
    ITEM_TYPES,
    component_with,
    item,
    item_file,
    named,
    read_with,
)
from tests.fakes.scripted_http import serving

FORMATS = ("csv", "fixed_width", "json", "json_lines", "xml", "excel", "parquet")
WITH_FORMAT = [
    one for one in REGISTRY.components() if {"format", "layout"} <= one.spec.fields.keys()
]
FILES = {"schemas/item.yaml": ITEM}
SIZES = SimpleNamespace(record_bytes_max=2**20, file_bytes_max=2**20)
REASON = 'price: expected a number with at most 2 decimal places, got "1.234" (schema item)'


def derived_from(base):
    return [one.type for one in WITH_FORMAT if issubclass(one.build, base)]


def test_every_component_with_a_format_has_a_schema():
    assert [one.type for one in WITH_FORMAT if "schema" not in one.spec.fields] == []


@pytest.mark.parametrize("type_", derived_from(BaseRead))
async def test_a_read_outputs_typed_records(type_):
    for format_ in FORMATS:
        step = component_with(type_, f"path: a, format: {format_}, schema: item")
        reply = step.reply([item_file(format_, 2)], "a", SIZES, a_call(), 0)
        assert (reply.values, reply.types) == ((item(0), item(1)), ITEM_TYPES)


@pytest.mark.parametrize("type_", derived_from(FileTrigger))
def test_a_watch_sets_aside_the_record_that_does_not_fit(type_):
    after = "after: {completed: {move: a/}, failed: {move: b/}}"
    for format_ in FORMATS:
        trigger = component_with(type_, f"pattern: '*', format: {format_}, schema: item, {after}")
        bad, good = read([item_file(format_, 2, bad=0)], trigger._declared(SIZES))
        assert (bad.reason, good.value) == (REASON, item(1))


@pytest.mark.parametrize("type_", derived_from(BaseWrite))
def test_a_write_has_the_order_and_number_format_of_the_schema(type_):
    step = component_with(type_, "path: a, format: csv, schema: item")
    request = step.prepare(a_document({"price": 2, "sku": 7}), a_context())
    assert request.body["content"] == b"sku,count,price,active,day\r\n7,,2.00,,\r\n"


@pytest.mark.parametrize("format_", FORMATS)
@pytest.mark.parametrize(
    "steps",
    [
        "{id: get, type: file.read, connection: in, path: a, SETTINGS}",
        (
            "{id: get, type: file.read, connection: in, path: a, format: bytes},"
            "{id: rows, type: split, SETTINGS}"
        ),
    ],
    ids=["read", "split"],
)
async def test_by_default_a_record_fails_alone_and_is_kept(tmp_path, format_, steps):
    (tmp_path / "a").write_bytes(item_file(format_, 60, bad=30))
    steps = steps.replace("SETTINGS", f"format: {format_}, schema: item")
    outcome = await same_with_and_without_batches(
        f"options: {{max_failed: 1}}\nsteps: [{steps}]",
        {"in": ("file", f"{{root: {tmp_path}}}")},
        files=FILES,
        limits=Limits(batch_rows=7),
    )
    assert outcome.values == [item(at) for at in range(60) if at != 30]
    ((letter, _, error),) = outcome.dead_letters
    assert "00030" in letter.value
    assert error.endswith(REASON)


@pytest.mark.parametrize("format_", FORMATS)
async def test_combine_leaves_out_the_document_that_does_not_fit(format_):
    outcome = await same_with_and_without_batches(
        "options: {max_failed: 1}\nsteps: [{id: rows, type: split, path: $},"
        f"{{id: file, type: combine, format: {format_}, schema: item}}]",
        {},
        [*map(item, range(20)), {"sku": "A", "price": "1.234"}],
        files=FILES,
        limits=Limits(batch_rows=7),
    )
    records = read_with(outcome.values[0], format_, named(ITEM))
    assert [record.value for record in records] == list(map(item, range(20)))
    assert [error for *_, error in outcome.dead_letters] == [REASON]


@pytest.mark.parametrize(("path", "cause"), [("absent", "No such file"), ("a", "the header")])
async def test_an_unreadable_file_is_not_one_failed_record(tmp_path, path, cause):
    (tmp_path / "a").write_text("other,count\nA,1\n")
    step = f"{{id: a, type: file.read, connection: in, path: {path}, format: csv, schema: item}}"
    folder = {"in": ("file", f"{{root: {tmp_path}}}")}
    outcome = await Load(
        f"options: {{max_failed: 9}}\nsteps: [{step}]", folder, files=FILES
    ).outcome()
    assert outcome.state == "FAILED"
    assert cause in outcome.error


async def test_split_conforms_the_items_of_a_path():
    steps = "options: {max_failed: 1}\nsteps: [{id: rows, type: split, path: $, schema: item}]"
    given = [{"sku": "A", "price": "1.234"}, {"sku": 7}]
    outcome = await Load(steps, {}, given, files=FILES).outcome()
    ((letter, _, error),) = outcome.dead_letters
    assert (outcome.values, letter.value, error) == ([{"sku": "7"}], given[0], f"[0].{REASON}")


@pytest.mark.parametrize(("more", "totals"), [("", []), (", on_error: dead_letter", [{"n": 1}])])
async def test_no_total_lacks_an_item_that_the_schema_rejects(more, totals):
    split = f"{{id: rows, type: split, path: $, schema: item{more}}}"
    steps = f"steps: [{split}, {{id: sum, type: aggregate, count: n}}]"
    given = [{"sku": "A", "price": "1.234"}, {"sku": 7}]
    outcome = await Load(steps, {}, given, files=FILES).outcome()
    assert (outcome.state, outcome.values) == ("COMPLETED" if totals else "FAILED", totals)


async def test_the_schema_of_records_is_packaged():
    to = json.dumps('$records($, "xml", null, "item")[1]')
    text = item_file("xml", 2).decode()
    outcome = await Load(
        f"steps: [{{id: a, type: map, to: {to}}}]", {}, text, files=FILES
    ).outcome()
    assert outcome.values == [item(1)]


async def test_http_bodies_follow_the_schema():
    async def send(method, value):
        step = component_with("http.request", f"method: {method}, path: /, schema: item")
        return await step.perform(client, step.prepare(a_document(value), a_context()), a_call())

    async with serving() as server:
        client = await server.connect()
        server.respond()
        await send("POST", {"price": 2, "sku": 7})
        assert server.requests[0].content_type == "application/xml"
        assert b"<items><item><sku>7</sku><price>2.00</price></item></items>" in server.bodies[0]
        for format_, kind in (
            ("xml", "text/xml"),
            ("csv", "text/csv"),
            ("json", "application/json"),
        ):
            server.respond(item_file(format_, 1), kind=kind)
            reply = await send("GET", {})
            assert (reply.values, reply.types) == (([item(0)],), ITEM_TYPES)
            server.respond(item_file(format_, 1, bad=0), kind=kind)
            with pytest.raises(StepError, match="price: expected a number"):
                await send("GET", {})

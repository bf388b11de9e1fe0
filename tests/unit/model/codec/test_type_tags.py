"""Tags survive the codec, change nothing else, and are restored from the forms without tags."""

from dataclasses import replace

import orjson
import pytest

from molecule.component.contract import TableChange
from molecule.data.rows import row_batches
from molecule.data.rows.row_batches import Rows
from molecule.model.codec import payload, shared_values
from molecule.model.document import Batch, Document, DocumentRef
from molecule.model.encoding.secret_matcher import SecretMatcher
from molecule.model.types.exact_equality import is_identical
from molecule.model.types.typed_objects import tag_of, types_of
from molecule.model.types.typed_values import plain, tagged
from molecule.rehearsal.in_memory_cluster import InMemoryCluster
from molecule.worker.node_client.cluster_operations import ClusterOperations
from tests.fakes.executions import a_process
from tests.fakes.keyed_execution import KeyedExecution, Replica
from tests.fakes.target import now

MIXED = [tagged(9.5, "numeric"), 9.5, {"$bytes": tagged("2026-03-01", "date")}, b"\n"]
TYPES = {"amount": "numeric", "none": "jsonb not null", "photo": "bytea"}
FIELDS = {"amount": 9.5, "none": None, "photo": "/9g="}
DOCUMENT = Document("0", MIXED).with_properties(FIELDS, TYPES)
NAMED = FIELDS | {"$types": '{"photo":"bytea"}'}
HOLDER = Document("0", Batch(DocumentRef("", 0), 2, 0))


def test_tags_are_kept_at_any_depth():
    assert is_identical(payload.unpack(payload.pack(MIXED)), MIXED)
    assert is_identical(payload.decode_documents(payload.encode_documents([DOCUMENT])), (DOCUMENT,))


def test_digests_and_the_api_do_not_see_tags():
    assert payload.encode_value(MIXED) == payload.encode_value(plain(MIXED))
    untyped = payload.encode_documents([Document("0", plain(MIXED), properties=NAMED)])
    assert payload.without_types(payload.encode_documents([DOCUMENT])) == untyped


def test_a_plug_in_reads_plain_properties_and_its_copy_keeps_bytes():
    assert orjson.dumps(DOCUMENT.properties) == orjson.dumps(FIELDS)
    assert type(DOCUMENT.properties["amount"]) is float
    assert tag_of({**DOCUMENT.properties}["photo"]) == "bytea"


def test_redaction_keeps_tags():
    assert is_identical(SecretMatcher().value(DOCUMENT.properties), DOCUMENT.properties)


@pytest.mark.parametrize("has_tags", [False, True])
def test_the_parent_of_a_dead_letter_opens_with_its_types(has_tags):
    parent = tagged({"day": "2026-03-01"}, '{"day":"date"}')
    stored = payload.encode_documents([DOCUMENT.with_properties({"$parent": parent})])
    (entry,) = orjson.loads(stored)
    assert (entry["properties"], "types" in entry) == (NAMED | {"$parent": parent}, False)
    if not has_tags:
        stored = payload.without_tags(
            orjson.dumps([entry | {"types": {"$parent": tag_of(parent)}}])
        )
    (opened,) = payload.decode_documents(stored)
    assert is_identical(opened.properties.pop("$parent"), parent)
    assert (opened.properties, opened.types) == (FIELDS, {})
    assert types_of(opened.properties) == (TYPES if has_tags else {"photo": "bytea"})


def test_a_cache_entry_without_tags_opens_with_its_binary_properties():
    stored = payload.encode_documents([Document("", 1, properties={"own": NAMED})])
    assert types_of(payload.decode_documents(stored)[0].properties["own"]) == {"photo": "bytea"}


def test_a_batch_names_its_binary_properties():
    def stored(first):
        rows = Rows.of_documents([first, Document("1", None)])
        return row_batches.decode(row_batches.encode(rows), HOLDER)

    assert orjson.loads(stored(DOCUMENT).own.json)[0][1] == NAMED
    assert is_identical(stored(DOCUMENT).documents()[0], DOCUMENT)
    opened = stored(replace(DOCUMENT, properties=NAMED)).documents()[0].properties
    assert (opened, types_of(opened)) == (FIELDS, {"photo": "bytea"})


def test_a_wrapped_queue_item_opens_with_its_types():
    wrapped = orjson.dumps({"$field_types": TYPES, "value": FIELDS}).decode()
    assert shared_values.decode_item(wrapped) == (FIELDS, TYPES)


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        (DOCUMENT.properties, (FIELDS, TYPES)),
        ({"$field_types": {}, "value": 1}, ({"$field_types": {}, "value": 1}, {})),
    ],
)
async def test_a_queue_item_keeps_its_value_and_types(value, expected):
    replica = Replica()
    token = replica.start("e1")
    client = ClusterOperations(KeyedExecution(replica, "e1", None, ()), "e1", token, 0)
    await client.put_item("q", shared_values.encode(value), key="", delay_ms=0, effect_key="put")
    (item,) = next(iter(replica.state.item_queues.values())).items.values()
    assert shared_values.decode_item(item.value, item.tags) == expected


def test_the_condition_and_the_size_limit_of_a_key_table_ignore_types():
    put = "type: table.put, table: t, key: '1'"
    condition = f"if: equals, equals: {orjson.dumps(FIELDS).decode()}"
    process = a_process(f"steps: [{{id: a, {put}}}, {{id: b, {put}, {condition}}}]")
    replica = Replica(table_row_bytes_max=len(orjson.dumps(FIELDS)) + 1)
    finish = KeyedExecution(replica, "e1", process, (Document("0", FIELDS, types=TYPES),)).run()
    assert finish.state == "COMPLETED", finish.failure


def test_a_dry_run_copies_a_row_with_its_types():
    text = shared_values.encode(DOCUMENT.properties)

    async def read_row(table, by, key):
        return {"key": key, "value": FIELDS, "unique": {}, "tags": shared_values.tags_in(text)}

    cluster = InMemoryCluster("e1", "test", at_ms=0, read_row=read_row)
    row = now(cluster.calls.table(TableChange("rows", "a", "get"), effect_key="read"))
    assert types_of(shared_values.decode(row.value, row.tags)) == TYPES

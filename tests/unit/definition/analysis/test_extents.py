"""A replacement never gets a part of its list, whatever steps come before it."""

import itertools
import json
import textwrap
from dataclasses import replace

import pytest
import yaml

from molecule import sdk
from molecule.component.data_flow import Extent
from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from tests.unit.definition.builders import REGISTRY

SQL = "connection: db, statement: 'SELECT id FROM t WHERE id = :i', parameters: {i: id}"
ALL = "id: all, type: sql.query, connection: db, statement: 'SELECT id FROM t'"
LOOKUP = f"{{id: find, type: sql.lookup, {SQL}, output: {{into: found}}}}"
USE = "{id: use, type: log, message: '${found.id}'}"
NEUTRAL = [
    "",
    LOOKUP,
    f"{{id: find, type: sql.query, {SQL}, rows: one}}",
    LOOKUP + ", {id: m, type: map, to: {id: found.id}}, {id: s, type: sort, by: id}",
    "{id: get, type: http.request, connection: api, path: /rates, output: {property: rates}}",
    f"{{id: d, type: decision, if: id > 0, then: [{LOOKUP}]}}",
    f"{{id: b, type: branch, paths: {{a: [{{{ALL}}}], b: [{LOOKUP}, {USE}]}}}}",
]
REPLACE = "{id: store, type: sql.replace, connection: db, table: t}"
WRITES = [
    REPLACE,
    *(
        f"{{id: store, type: {name}, connection: db, table: t, mode: replace}}"
        for name, one in REGISTRY.steps.items()
        if "mode" in one.spec.fields and "replace" in one.spec.fields["mode"].choices
    ),
]
WATCH = "{type: sql.watch, connection: db, table: s, key: id, watermark: id, margin: 1s}"
CHANGE_TRIGGERS = {"sql.watch", "sql.cdc", "odata.watch", "salesforce.watch", "sql.replicate"}


def example(component):
    fields = yaml.safe_load(textwrap.dedent(component.spec.example.config))
    return {"on" if name is True else name: value for name, value in fields.items()}


def parsed(trigger, *steps, registry=REGISTRY, is_stored=False):
    listed = ", ".join(filter(None, steps))
    text = f"molecule: 2\nprocess: p\ntrigger: {trigger}\nsteps: [{listed}]"
    return parse_process(text.encode(), "p.yaml", registry, Limits(), is_stored=is_stored)


def verdict(*parts, **options):
    if not (findings := parsed(*parts, **options).findings):
        return "accepted"
    assert "step store" in str(findings)
    stored = parsed(*parts, **options, is_stored=True).definition
    assert "store" in stored.partial_writes or stored.trigger.capabilities.replicates
    return "refused"


@pytest.mark.parametrize("name", sorted(REGISTRY.triggers))
def test_every_trigger_with_every_replacing_write(name):
    trigger, first = example(REGISTRY.triggers[name]), ""
    if name == "sql.replicate":
        trigger |= {"method": "cdc"}
        first = f"{{id: read, type: sql.extract, connection: {trigger['connection']}}}"
    field = REGISTRY.triggers[name].spec.fields.get("per")
    declared = getattr(REGISTRY.triggers[name].build, "data_flow", None)
    has_changes = getattr(declared, "extent", None) is Extent.CHANGES
    for per in field.choices if field else [None]:
        text = json.dumps(trigger | ({"per": per} if per else {}))
        is_divided = name in CHANGE_TRIGGERS or has_changes or per in ("batch", "document")
        for steps, write in itertools.product(NEUTRAL, WRITES):
            found = verdict(text, first, steps, write)
            assert found == ("refused" if is_divided else "accepted"), (per, steps, write)


@pytest.mark.parametrize(
    ("trigger", "steps", "expected"),
    [
        (WATCH, f"{{{ALL}}}", "accepted"),
        (
            WATCH,
            f"{{{ALL}, rows: all, output: {{into: x}}}}, {{id: s, type: split, path: x}}",
            "accepted",
        ),
        (WATCH, f"{LOOKUP}, {{id: s, type: split, path: lines}}", "refused"),
        (WATCH, "{id: d, type: dedup, key: id}", "refused"),
        (WATCH, "{id: f, type: file.read, connection: f, path: '${name}', format: csv}", "refused"),
        ("{type: manual}", f"{{{ALL}, cursor: id}}, {LOOKUP}", "refused"),
        (
            "{type: manual}",
            f"{{{ALL}}}, {{id: d, type: dedup, key: id}}, {{id: m, type: map, to: $}}",
            "refused",
        ),
        (
            "{type: singer.tap, connection: c, streams: [a], replication_keys: {a: at}}",
            LOOKUP,
            "refused",
        ),
    ],
)
def test_the_list_of_a_read_replaces_that_of_the_trigger(trigger, steps, expected):
    assert {verdict(trigger, steps, write) for write in WRITES} == {expected}


@pytest.mark.parametrize(
    ("declared", "expected"),
    [
        ("something else", "accepted"),
        (sdk.DataFlow(sdk.Extent.WHOLE), "accepted"),
        (sdk.DataFlow(sdk.Extent.PART), "refused"),
    ],
)
def test_an_extension_is_refused_only_by_its_own_declaration(declared, expected):
    @sdk.trigger("feed", sdk.Spec(summary="Read a feed.", runs_always=True))
    class Feed:
        data_flow = declared

        def __init__(self, config): ...

        async def run(self, context): ...

    registry = replace(REGISTRY, triggers={})
    registry.add(Feed)
    assert verdict("{type: feed}", REPLACE, registry=registry) == expected


LINE = ", if_incomplete: replace}"
CURSOR = f"{{{ALL}, cursor: id}}"
CLEAR = "{id: c, type: sql.execute, connection: db, statement: DELETE FROM t, write_kind: clear}"
FILL = "{id: store, type: sql.insert, connection: db, table: t}"
PACK = "{id: csv, type: combine, format: csv}"
FILE = "{id: store, type: file.write, connection: f, path: all.csv, format: bytes}"
DIFF = "{id: store, type: diff, by: id}"
DELETE = "{id: gone, type: sql.delete, connection: db, table: t, match: [id]}"


@pytest.mark.parametrize("write", WRITES)
@pytest.mark.parametrize(("trigger", "read"), [(WATCH, ""), ("{type: manual}", CURSOR)])
def test_a_staging_table_states_that_it_takes_parts(trigger, read, write):
    merge = "{id: use, type: sql.execute, connection: db, statement: CALL merge_staged()}"
    (finding,) = parsed(trigger, read, write, merge).findings
    assert "add `if_incomplete: replace` to step store" in finding.hint
    assert verdict(trigger, read, write[:-1] + LINE, merge) == "accepted"


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ([CLEAR, CURSOR, FILL], "refused"),
        ([CLEAR[:-1] + LINE, CURSOR, FILL], "accepted"),
        ([CLEAR, f"{{{ALL}}}", FILL], "accepted"),
        ([CURSOR, PACK, FILE], "refused"),
        ([CURSOR, PACK, FILE[:-1] + LINE], "accepted"),
        ([CURSOR, PACK, FILE.replace("all.csv", "'${$execution.id}.csv'")], "accepted"),
        ([CURSOR, PACK, FILE[:-1] + ", if_exists: fail}"], "accepted"),
        ([CURSOR, DIFF, DELETE], "refused"),
        ([CURSOR, DIFF], "accepted"),
        ([f"{{{ALL}}}", "{id: f, type: filter, if: id > 3}", REPLACE], "accepted"),
        ([CURSOR, WRITES[1].replace("table: t", "table: 't${$execution.id}'")], "accepted"),
    ],
)
def test_a_refill_a_file_and_a_mirror_are_replacements(steps, expected):
    assert verdict("{type: manual}", *steps) == expected


@pytest.mark.parametrize("write", [REPLACE, REPLACE[:-1] + LINE])
@pytest.mark.parametrize("is_stored", [False, True])
def test_messages_are_not_batched_for_a_replacement_unless_the_author_says_so(write, is_stored):
    definition = parsed("{type: queue, queue: q}", write, is_stored=is_stored).definition
    assert (definition.trigger.batches_messages, definition.partial_writes) == (False, {})


def test_a_statement_before_dedup_must_declare_whether_it_deletes():
    tidy = "{id: tidy, type: sql.execute, connection: db, statement: CALL tidy()}"
    rest = f"{{{ALL}}}", "{id: d, type: dedup, key: id}", FILL[:-1] + ", exactly_once: true}"
    (finding,) = parsed("{type: manual}", tidy, *rest).findings
    assert (finding.where, "`write_kind: clear`" in finding.hint) == ("tidy", True)
    assert not parsed("{type: manual}", tidy[:-1] + ", write_kind: append}", *rest).findings


def test_every_built_in_step_and_read_declares_its_extent():
    undeclared = [
        name
        for name, one in REGISTRY.steps.items()
        if one.kind == "step" or one.spec.reads_outside
        if not hasattr(one.build, "data_flow")
        if parsed("{type: manual}", json.dumps(example(one) | {"id": "x"}))
        .definition.steps[0]
        .data_flow.extent
        is sdk.Extent.UNKNOWN
    ]
    assert undeclared == []

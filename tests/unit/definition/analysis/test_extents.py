"""A replacement never silently gets a part of its list, whatever steps come before it."""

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
NEUTRAL = [
    "",
    LOOKUP,
    f"{{id: find, type: sql.query, {SQL}, rows: one}}",
    LOOKUP + ", {id: m, type: map, to: {id: found.id}}, {id: s, type: sort, by: id}",
    "{id: get, type: http.request, connection: api, path: /rates, output: {property: rates}}",
    f"{{id: d, type: decision, if: id > 0, then: [{LOOKUP}]}}",
    f"{{id: b, type: branch, paths: {{a: [{{{ALL}}}], b: [{LOOKUP}]}}}}",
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


def parsed(trigger, *steps, registry=REGISTRY):
    listed = ", ".join(filter(None, steps))
    text = f"molecule: 2\nprocess: p\ntrigger: {trigger}\nsteps: [{listed}]"
    return parse_process(text.encode(), "p.yaml", registry, Limits())


def verdict(*parts, **options):
    result = parsed(*parts, **options)
    if result.findings:
        assert "step store" in str(result.findings)
        return "refused"
    if any(
        one.refusal and one.has_trigger_rows for one in result.definition.partial_writes.values()
    ):
        return "refused"
    return "warned" if "that its list lacks" in str(result.warnings) else "accepted"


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
        (WATCH, f"{LOOKUP}, {{id: s, type: split, path: lines}}", "warned"),
        (WATCH, "{id: d, type: dedup, key: id}", "refused"),
        (WATCH, "{id: f, type: file.read, connection: f, path: '${name}', format: csv}", "warned"),
        ("{type: manual}", f"{{{ALL}, cursor: id}}, {LOOKUP}", "warned"),
        (
            "{type: manual}",
            f"{{{ALL}}}, {{id: d, type: dedup, key: id}}, {{id: m, type: map, to: $}}",
            "warned",
        ),
        (
            "{type: singer.tap, connection: c, streams: [a], replication_keys: {a: at}}",
            LOOKUP,
            "warned",
        ),
    ],
)
def test_the_list_of_a_read_replaces_that_of_the_trigger(trigger, steps, expected):
    assert {verdict(trigger, steps, write) for write in WRITES} == {expected}


@pytest.mark.parametrize(
    ("declared", "expected"),
    [
        ("something else", "warned"),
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


@pytest.mark.parametrize("steps", NEUTRAL[1:])
def test_a_replacement_after_a_lookup_still_opens(steps):
    assert all(parsed(WATCH, steps, write).definition for write in WRITES)


@pytest.mark.parametrize(
    "consumer",
    [
        "id: use, type: sql.execute, connection: db, statement: CALL merge_staged()",
        "id: use, type: sql.execute, connection: db, statement: CALL m(), write_kind: overwrite",
        "id: use, type: http.request, connection: api, method: POST, path: /import",
        ALL,
    ],
)
def test_a_staging_table_only_gets_a_warning(consumer):
    assert {verdict(WATCH, LOOKUP, write, f"{{{consumer}}}") for write in WRITES} == {"warned"}


def test_emptying_and_filling_a_table_counts_as_a_replacement():
    clear = (
        "{id: c, type: sql.execute, connection: db, statement: DELETE FROM t, write_kind: clear}"
    )
    fill = "{id: store, type: sql.insert, connection: db, table: t}"
    assert verdict(WATCH, clear, fill) == "warned"
    assert verdict(WATCH, clear, f"{{{ALL}}}", fill) == "accepted"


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

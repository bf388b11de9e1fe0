"""Checks that the last release lacked fail only a process that names a schema."""

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.authoring.lint import lint

REGISTRY = discover()
FILES = {
    "connections/d.yaml": b"connection: d\nconnector: sql\n",
    "connections/a.yaml": b"connection: a\nconnector: as2\n",
    "schemas/order.yaml": b"schema: order\nfields: {total: integer}\n",
}
INLINE = "{type: object, additionalProperties: false, properties: {total: {type: integer}}}"
QUERY = "{id: q, type: sql.query, connection: d, statement: SELECT 1 AS a}"
SEND = "id: s, type: as2.send, connection: a, timeout: 5s"
CATCH = f"catch: [{{steps: [{QUERY}]}}]"
STEPS = {
    "no field totl": "{id: m, type: map, to: {a: totl ?? 0}}",
}


def linted(schema, steps):
    trigger = f"{{type: http.listen, path: /p, dedup: none, schema: {schema}}}"
    text = f"molecule: 2\nprocess: p\nowner: me\ntrigger: {trigger}\nsteps: [{steps}]"
    return lint({**FILES, "processes/p.yaml": text.encode()}, REGISTRY, Limits())


@pytest.mark.parametrize("what", STEPS)
def test_an_advisory_is_a_warning_only_with_a_named_schema(what):
    inline = linted(INLINE, STEPS[what])
    assert (inline.faults, inline.warnings) == ((), ())
    assert any(what in each.what for each in inline.suggestions)
    assert any(what in each.what for each in linted("order", STEPS[what]).warnings)


def test_a_retried_send_is_a_suggestion():
    found = linted(INLINE, f"{{id: t, type: try, retries: 2, body: [{{{SEND}}}], {CATCH}}}")
    assert (found.faults, found.warnings) == ((), ())
    assert any("must not repeat" in each.what for each in found.suggestions)


@pytest.mark.parametrize("schema", [INLINE, "order"])
@pytest.mark.parametrize(
    ("what", "step"),
    [
        ("no field totl", "{id: m, type: map, to: {a: totl}}"),
        ("repeat a request", f"{{{SEND}, retry: {{max: 1, errors: [transient.unknown]}}}}"),
    ],
)
def test_a_certain_mistake_is_an_error_with_any_schema(schema, what, step):
    assert [what in each.what for each in linted(schema, step).faults] == [True]

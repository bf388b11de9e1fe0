"""A value is traced to the input fields and the reads from which it comes."""

import pytest

from molecule.definition.analysis.lineage import Lineage
from molecule.definition.analysis.origins import Origin
from tests.unit.definition.builders import assert_valid, with_steps

QUERY = (
    "id: find, type: sql.query, connection: warehouse, statement: 'SELECT :k', parameters: {k: key}"
)
FIND = f"{{{QUERY}, rows: one, output: {{into: found}}}}"
SPLIT = "{id: split, type: split, path: lines}"
LOG = "{id: log, type: log, message: hello}"


def mapped(to: str, name: str = "map") -> str:
    return f"{{id: {name}, type: map, to: {to}}}"


def origin(steps: list[str], source: str) -> Origin:
    last = f"{{id: last, type: message, value: '${{{source}}}'}}"
    definition = assert_valid(with_steps("\n".join(f"- {one}" for one in (*steps, last))))
    step = definition.steps[-1]
    return Lineage(definition).of_setting(step, step.config.template("value"))


@pytest.mark.parametrize(
    ("steps", "source", "path"),
    [
        ([], "order.id", "order.id"),
        ([LOG, FIND, "{id: f, type: filter, if: found.ok}"], "id", "id"),
        (["{id: v, type: validate, rules: [{name: a, that: id > 0}]}"], "id", "id"),
        (["{id: s, type: sort, by: day}", "{id: d, type: dedup, key: id}"], "id", "id"),
        ([mapped("{a: {b: order}}")], "a.b.id", "order.id"),
        ([mapped("order")], "id", "order.id"),
        ([mapped("{a: b}, merge: true")], "id", "id"),
        ([SPLIT, mapped("{a: $parent.id}")], "a", "id"),
        ([f"{{{QUERY}}}"], "$parent.id", "id"),
        (["{id: s, type: set, set: {k: id}}", SPLIT], "$properties.k", "id"),
        ([f"{{id: t, type: try, body: [{FIND}], catch: [{{steps: [{LOG}]}}]}}"], "id", "id"),
        (
            [
                (
                    f"{{id: d, type: decision, if: x, then: [{mapped('{a: id}')}], "
                    f"else: [{mapped('{a: id}', 'other')}]}}"
                )
            ],
            "a",
            "id",
        ),
        ([f"{{id: d, type: decision, if: x, then: [{mapped('{a: id}')}]}}"], "a", None),
        ([mapped("{id: other}, when: x")], "id", None),
        ([mapped("{id: other}, on_error: continue")], "id", None),
        ([mapped("{id: $string(id)}")], "id", None),
        ([mapped("{id: id}, types: {id: integer}")], "id", None),
        ([mapped("{'id[]': id}")], "id", None),
        ([mapped("{a: b}")], "id", None),
        ([SPLIT], "id", None),
        ([SPLIT, "{id: again, type: split, path: parts}"], "$parent.id", None),
        ([FIND], "found.id", None),
        ([FIND], "$", None),
        (["{id: c, type: combine}"], "id", None),
        (["{id: v, type: variable.set, set: {k: id}}"], "$variables.k", None),
        (["{id: l, type: lookup, table: airlines, by: c, set: {id: id}}"], "id", None),
        ([], "$trigger.key", None),
    ],
)
def test_only_a_certain_copy_has_a_path(steps, source, path):
    assert origin(steps, source).copy_of == (path and tuple(path.split(".")))


@pytest.mark.parametrize(
    ("steps", "source", "inputs", "reads"),
    [
        ([FIND], "a & b.c", {"a", "b.c"}, set()),
        ([FIND, mapped("{a: found.price * n, b: b}")], "a", {"key", "n"}, {"find"}),
        ([FIND], "$keys()", {"", "key"}, {"find"}),
        ([FIND], "($f := found; $f.id)", {"key"}, {"find"}),
        ([FIND, "{id: s, type: set, set: {p: found}}"], "$properties.p", {"key"}, {"find"}),
        ([FIND, "{id: v, type: variable.set, set: {v: found}}"], "$variables.v", {"key"}, {"find"}),
        ([FIND, mapped("{a: '1'}, merge: true, when: found.ok")], "a", {"a", "key"}, {"find"}),
        ([SPLIT], "price", {"lines"}, set()),
        (
            [
                (
                    f"{{id: each, type: foreach, steps: [{mapped('{a: $variables.v, key: key}')}, "
                    f"{FIND}, {{id: v, type: variable.set, set: {{v: found}}}}]}}"
                )
            ],
            "a",
            {"key"},
            {"each/find"},
        ),
    ],
)
def test_an_origin_lists_what_the_value_depends_on(steps, source, inputs, reads):
    found = origin(steps, source)
    assert ({".".join(path) for path in found.inputs}, found.reads) == (inputs, reads)


def test_a_converted_field_keeps_its_source():
    found = origin(["{id: v, type: validate, fields: {id: integer}}"], "id")
    assert (found.source, found.is_converted, found.copy_of) == (("id",), True, None)


def test_a_read_that_only_selects_documents_is_in_the_condition():
    steps = f"- {FIND}\n- {{id: new, type: filter, if: found = null}}\n- {LOG}"
    definition = assert_valid(with_steps(steps))
    lineage, last = Lineage(definition), definition.steps[-1]
    assert lineage.of_condition(last).reads == {"find"}
    assert lineage.of_field(last, "id").reads == set()

"""A copy keeps its type and a computed value has none, however the expression is spelled.

The expected type comes from the generator, which knows whether it wrote a copy. Each row also has
decoys: untyped and differently typed fields with the same value.
"""

import base64
import random
from dataclasses import replace

import pytest

from molecule.component.batches.mapping import evaluate_column
from molecule.component.batches.whole_rows import map_whole_rows
from molecule.config import Limits
from molecule.data.rows.row_batches import Rows
from molecule.expression.custom_function import Function
from molecule.expression.engine_factory import create_engine
from molecule.expression.expression import compile_one
from molecule.expression.names import Names
from molecule.expression.state.shared_state import SharedState
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.types.exact_number import ExactNumber
from molecule.model.types.field_types import item_type, nest, unnest
from molecule.model.types.typed_values import tagged, untagged

ENGINE = create_engine("test", Limits(expression_ms_max=10_000)).with_functions(
    [
        Function("pick", 2, 2, source="function($a, $b) { $a = 1 ? $b }", file="pick.jsonata"),
        Function("tidy", 1, 1, source="function($v) { $trim($v) }", file="tidy.jsonata"),
    ]
)
SCALARS = {
    "numeric(12,2)": ["0", "9.5", "19.5", 9.5, 7, ExactNumber("0.12345678901234567890123"), None],
    "date": ["2026-01-31", None],
    "timestamptz": ["2026-01-31T10:00:00Z"],
    "uuid": ["0b0e8f3c-5f0a-4a53-9a6c-0d3f1b7c2e11"],
    "bytea": [b"", b"\x00", b"\xff" * 40, "AAE=", None],
    "bigint": [0, 1, 2**63 - 1],
    "boolean": [True, False],
    "varchar(8)": ["", "a", "\ufdd0"],
    "jsonb": ["123", 5],
    "jsonb not null": [None],
    "": ["19.5", "2026-01-31", "AAE=", 1],
}
CONTAINERS = {
    "jsonb": [{}, [], {"a": []}, {"b": 1, "a": {"c": "x"}}, [1, {"a": 2}]],
    "date[]": [[], ["2026-01-31"], ["2026-01-31", None]],
    nest({"day": "date"}): [{"day": "2026-01-31", "note": "2026-01-31"}],
}
READS = [
    "x", "`x`", "$.x", "$$.x", "inner.x", '$lookup($, "x")', "$lookup($, name)", "$merge([$]).x",
    '$sift(function($v, $k) { $k = "x" }).x', "$parent.x", "$variables.row.x", "$trigger.x",
    "$properties.row.x", '($ ~> |$|{"n": one + 1}, ["decoy"]|).x', "$clone($).x",
    '"inner"."x"',
    "$merge($each($, function($v, $k) { {$uppercase($k): $v} })).X",
]  # fmt: skip
SCALAR_READS = [
    "lines[0].x", "lines[n = $$.one].x", "(lines^(>n))[0].x", "lines@$l.$l[n = 1].x", "inner.*",
    "lines#$i[$i = 1].x", "(lines{$string(n): x}).`1`", "$filter(lines, function($l) { $l.n }).x",
    '$cached("rows")[0].x', "lines[n.$string() = '1'].x", "inner.%.x",
    "$sort(lines, function($a, $b) { $a.n < $b.n })[0].x",
]  # fmt: skip
COPIES = [
    "(@)", "(one = 1 ? @ : decoy)", "(zero ? decoy : @)", "(absent ?? @)", "(zero ?: @)",
    "($v := @; $v)", '({"k": @}).k', "$pick(one, @)", "function($v)<x:x> { $v }(@)",
    '$merge([$, {"k": @, "id": 1 * one}]).k', "(@ ~> function($v) { $v })",
    '($type := $type(one); $type = "number" ? @ : null)', '(name in ["x"] ? @ /* kept */)',
]  # fmt: skip
SCALAR_COPIES = [
    "([decoy, @])[$$.one]", "$reverse([decoy, @])[0]", "$map([@], function($v) { $v })",
    "$append([], [@])[0]", "$distinct([@, decoy])[0]", "$list([@])[0]",
    "$reduce([decoy, @], function($a, $b) { $b })",
]  # fmt: skip
COMPUTATIONS = ["$string(@)", '(@ & "")', "(@ ~> $string)", "$map([@], $string)", "$exists(@)"]


def given(value, declared, decoy_type):
    seen = base64.b64encode(value).decode() if isinstance(value, bytes) else value
    own = {"x": declared} if declared and not isinstance(value, bytes) else {}
    row = tagged({"x": value}, nest(own))
    fields = {"x": value, "decoy": seen, "one": 1, "zero": 0, "name": "x", "inner": {"x": value}}
    fields["lines"] = [{"n": n, "x": value} for n in range(2)]
    types = own | {"one": "integer", "zero": "integer", "name": "text", "decoy": decoy_type}
    if isinstance(value, dict | list):
        del types["decoy"]
    types |= {"inner": nest(own), "lines": nest(own | {"n": "integer"})}
    types = {name: declared for name, declared in types.items() if declared}
    state = SharedState({"row": row})
    state.add("rows", Document("c", {"x": value}, types=own), {}, Limits())
    document = Document("0", fields, properties={"row": row, "trigger": row}, types=types)
    return document, Names(parent=row, trigger=row, shared=state)


@pytest.mark.parametrize("seed", range(20))
def test_only_the_source_of_a_copy_decides_its_type(seed):
    draw = random.Random(seed)
    for _ in range(40):
        is_scalar = draw.random() < 0.8
        declared, values = draw.choice(list((SCALARS if is_scalar else CONTAINERS).items()))
        value = draw.choice(values)
        document, names = given(value, declared, draw.choice(["", "text", "bytea", "date"]))
        source = f"({draw.choice(READS + SCALAR_READS * is_scalar)})"
        spellings = draw.choices(COPIES + SCALAR_COPIES * is_scalar, k=draw.randrange(3))
        if is_scalar and value is not None and draw.random() < 0.2:
            spellings.insert(draw.randint(0, len(spellings)), draw.choice(COMPUTATIONS))
            declared = ""
        for spelling in spellings:
            source = spelling.replace("@", source)
        expression = compile_one(source, ENGINE)
        result, actual = expression.typed(document, names)
        assert (result, actual) == (expression.value(document, names), declared), source
        rows = Rows.of_documents([document, replace(document, id="1")])
        column, errors = evaluate_column(expression, rows, names)
        assert (column.values, column.value_types(), errors) == (
            [result] * 2,
            [declared] * 2,
            {},
        ), source


FIELDS = [
    "x", "absent", "x ?? 0", 'x ?: "none"', "one ? x : decoy", "zero ? 1 : (absent ?? x)", "inner",
    'one ? (x ?? decoy) : "2026-01-01"', "zero ? x", "$string(x)", "x + 1", "$parent.x",
    "[x, decoy]", "inner.x",
]  # fmt: skip
OBJECTS = [
    '{"a": @, "7": @}', '$merge([$, {"a": @, "x": @}])', '$merge([{"x": @, "a": @}, $])',
    '[{"a": @}, {"a": @}] ~> $merge', '$sift({"a": @, "b": @}, function($v, $k) { $k != "b" })',
]  # fmt: skip


@pytest.mark.parametrize("seed", range(10))
def test_a_batch_gets_the_values_and_types_of_its_single_rows(seed):
    draw = random.Random(seed)
    for _ in range(30):
        declared, values = draw.choice([*SCALARS.items(), *CONTAINERS.items()])
        inputs = [given(value, declared, "text") for value in draw.choices(values, k=3)]
        documents = [replace(one, id=str(at), properties={}) for at, (one, _) in enumerate(inputs)]
        fields = FIELDS if isinstance(values[0], dict | list) else [*FIELDS, "lines.x"]
        source = draw.choice(OBJECTS).replace("@", f"({draw.choice(fields)})", 1)
        source = source.replace("@", f"({draw.choice(fields)})")
        expression, names = compile_one(source, ENGINE), inputs[0][1]
        outcome = map_whole_rows(expression, Rows.of_documents(documents), names)
        mapped = {one.id: one for one in outcome.rows.documents()}
        for at, document in enumerate(documents):
            if at in outcome.errors:
                with pytest.raises(StepError) as failure:
                    expression.value(document, names)
                assert failure.value.message == outcome.errors[at].message
                continue
            (value, types), row = expression.typed(document, names), mapped[document.id]
            assert repr(row.value) == repr(value), source
            present = {name: row.types[name] for name in value or () if name in row.types}
            assert expanded(nest(present)) == expanded(types), (source, document.value["x"])


def expanded(declared):
    return {name: expanded(inner) for name, inner in unnest(declared).items()} or declared


ROW = Document(
    "0",
    {"id": 1, "amt": "9.5", "day": "2026-01-31", "note": "2026-01-31", "photo": b"\x00", "no": []},
    types={"amt": "numeric", "day": "date", "note": "text", "no": "date[]"},
)


def typed(source):
    return compile_one(source, ENGINE).typed(ROW, Names())


@pytest.mark.parametrize(
    ("source", "declared"),
    [
        ('{"id": id, "b": $string(photo)}', None),
        ('{"id": 1 * id, "b": $string(photo)}', None),
        ('$merge([$, {"b": amt}])', "numeric"),
        ('$merge([$, {"b": day}])', "date"),
        ('$merge([$, {"b": note}])', "text"),
        ('{"b": amt ?? 0}', "numeric"),
        ('{"b": day ?? "never"}', None),
        ('{"b": photo ?? "none"}', "bytea"),
        ('{"b": $sort([day, "2027-01-01"])[0]}', "date"),
        ('{"b": no, "c": $append(no, [day])}', "date[]"),
    ],
)
def test_the_type_of_a_field(source, declared):
    assert unnest(typed(source)[1]).get("b") == declared


@pytest.mark.parametrize(("value", "declared"), [("7", "numeric(3)"), ("AAE=", "bytea")])
def test_a_copy_keeps_its_type_if_it_is_short_or_equals_another_field(value, declared):
    row = Document("0", {"x": value, "decoy": value}, types={"x": declared, "decoy": "text"})
    source = '$merge([$, {"a": x, "b": decoy}])'
    expression = compile_one(source, ENGINE)
    assert unnest(expression.typed(row, Names())[1]) == {**row.types, "a": declared, "b": "text"}


def test_the_items_of_a_list_keep_types_that_no_column_holds_together():
    items, declared = typed('[{"v": day}, {"v": note}, {"v": photo}]')
    types = [unnest(untagged(item, item_type(declared))[1]).get("v") for item in items]
    assert types == ["date", None, "bytea"]


@pytest.mark.parametrize(
    "source",
    [
        '$merge($each(function($v, $k) { {$k: $type($v) = "string" ? $trim($v) : $v} }))',
        '{"photo": $tidy(photo), "day": $tidy(day)}',
        "$parse($serialize($))",
    ],
)
def test_a_computed_value_has_no_type_even_if_it_equals_its_input(source):
    assert unnest(typed(source)[1]).keys().isdisjoint({"photo", "day"})


@pytest.mark.parametrize(
    ("source", "types"),
    [
        ('$sift(function($v, $k) { $k = "day" })', [{"day": "date"}] * 2),
        ("$sift(function($v, $k) { $k = pick })", [{"day": "date"}, {"amt": "numeric"}]),
        ('$clone({"v": $lookup($, pick)})', [{"v": "date"}, {"v": "numeric"}]),
    ],
)
def test_the_rows_of_a_flat_batch_can_copy_different_fields(source, types):
    values = [{"day": "2026-01-31", "amt": "1", "pick": pick} for pick in ("day", "amt")]
    rows = Rows.of_values(values, {"day": "date", "amt": "numeric"})
    assert map_whole_rows(compile_one(source, ENGINE), rows, Names()).rows.row_types() == types


@pytest.mark.parametrize(
    "source",
    [
        "$properties.a",
        "$trigger.a",
        "$trigger",
        '$properties.a & "-" & n',
        "$trigger.a ?? n",
        "$error.a",
    ],
)
def test_rows_read_their_own_properties(source):
    cells = [tagged("9.5", "numeric"), "9.5", 2.0, 2**60, [1], None]
    owns = [{}, {"trigger": None}, *({"a": cell, "trigger": {"a": cell}} for cell in cells)]
    documents = [Document(str(n), {"n": n}, properties=own) for n, own in enumerate(owns)]
    expression = compile_one(source, ENGINE)
    column, errors = evaluate_column(expression, Rows.of_documents(documents), Names())
    expected = [expression.typed(one, Names().with_properties(one.properties)) for one in documents]
    assert (list(zip(column.values, column.value_types(), strict=True)), errors) == (expected, {})


@pytest.mark.parametrize(
    "body",
    [
        '$k: $type($v) = "string" ? $trim($v) : $v',
        '$k: $v = "" ? null : $v',
        '$k: $v = null ? "" : $v',
        '$k: $k = "note" ? $uppercase($trim($v)) : $v',
        '$k: $k != "note" ? ($k = "x" ? $v : 1) : $v & "!"',
        '$k: $k = "note" ? null : $v',
        "$uppercase($k): $v",
        '"last": $v',
        "$k: $v ? $v",
        "$k: $string($v)",
        "$k: note",
    ],
)
def test_a_function_for_each_field_gives_a_batch_the_result_of_its_rows(body):
    source = f"$merge($each($, function($v, $k) {{ {{{body}}} }}))"
    expression = compile_one(source, ENGINE)
    for declared, values in SCALARS.items():
        cells = [{"x": value, "note": note} for value in values for note in (" a", "B")]
        rows = Rows.of_values(cells, {"x": declared, "note": "varchar(2)"})
        mapped = map_whole_rows(expression, rows, Names()).rows.documents()
        expected = [expression.typed(one, Names()) for one in rows.documents()]
        assert [(one.value, one.types) for one in mapped] == [
            (value, unnest(own)) for value, own in expected
        ]

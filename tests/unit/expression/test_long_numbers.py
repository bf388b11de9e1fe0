"""Numbers that a float cannot hold pass through expressions with their digits and their type."""

import pytest

from molecule.config import Limits
from molecule.expression.engine_factory import create_engine
from molecule.expression.expression import Expressions, compile_one
from molecule.expression.names import Names
from molecule.expression.template import compile_text
from molecule.model.codec import lossless_json
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId

ID = "7615900000000000123"
NEXT_ID = "7615900000000000124"
HUGE = "-123456789012345678901234567890"
AMOUNT = "12345678901234567.89"
WEI = "1.000000000000000001"
DOCUMENT = Document(
    DocumentId("0"),
    lossless_json.loads(
        f"""{{"id": {ID}, "id_str": "{ID}", "name": "first", "huge": {HUGE}, "amount": {AMOUNT},
        "wei": {WEI}, "more": 1.000000000000000002, "less": 0.999999999999999999, "qty": 3,
        "printed": 19.989999999999998, "text": "[{NEXT_ID}, {WEI}]",
        "items": [{{"id": {NEXT_ID}, "n": 1}}, {{"id": {ID}, "n": 2}}]}}"""
    ),
)


@pytest.fixture
def engine():
    return create_engine("test", Limits())


def result_json(engine, source, names=None):
    value = compile_one(source, engine).value(DOCUMENT, names or Names())
    return lossless_json.dumps(value).decode()


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ('"Hello " & name', '"Hello first"'),
        ("qty * 2", "6"),
        ("id", ID),
        ("huge", HUGE),
        ("amount", AMOUNT),
        ("wei", WEI),
        ("[id, id_str, $string(id)]", f'[{ID},"{ID}","{ID}"]'),
        ('{"id": id, "twice": qty * 2}', f'{{"id":{ID},"twice":6}}'),
        ('"order-" & id', f'"order-{ID}"'),
        (f'id = "{ID}"', "true"),
        ("items[id = $$.id].n", "2"),
        ("items.id", f"[{NEXT_ID},{ID}]"),
        ("[$substring(id, 16), items[0].id]", f'["123",{NEXT_ID}]'),
        ("[$length(id), id.$length(), $contains(id, '123')]", "[19,19,true]"),
        ("$join(items.id, ',')", f'"{NEXT_ID},{ID}"'),
        ("$lookup(items{id: n}, id)", "2"),
        ("id + 1", NEXT_ID),
        ("id % 2", "1"),
        ("amount * 2", "24691357802469135.78"),
        ("$sum(items.id)", "15231800000000000247"),
        ("$add(id, 1)", f'"{NEXT_ID}"'),
        ("$add(amount, 0.01)", '"12345678901234567.90"'),
        ("$add(wei, 1)", '"2.000000000000000001"'),
        ("less < 1 and 1 < wei and wei < more", "true"),
        ("$sort([more, wei, 1, less])", f"[0.999999999999999999,1,{WEI},1.000000000000000002]"),
        ("$round(wei, 2)", "1"),
        ("printed < 19.99", "true"),
        ("$round(printed, 2)", "19.99"),
        ("$serialize([id, id_str, wei])", f'"[{ID},\\"{ID}\\",{WEI}]"'),
        ("$parse(text)", f"[{NEXT_ID},{WEI}]"),
        (ID, ID),
        (f'{{"a": [{HUGE}, "{ID}"], "b": {ID}}}', f'{{"a":[{HUGE},"{ID}"],"b":{ID}}}'),
        (f"items[id = {NEXT_ID}].n", "1"),
        (f"qty != 3 ? 0 : {NEXT_ID}", NEXT_ID),
        (f"$add({ID}, 1)", f'"{NEXT_ID}"'),
    ],
)
def test_an_expression_keeps_digits_and_types(engine, source, expected):
    assert result_json(engine, source) == expected


def test_the_whole_document_passes_through_unchanged(engine):
    value = {name: item for name, item in DOCUMENT.value.items() if name != "printed"}
    result = compile_one("$", engine).of(value, {}, Names())
    assert lossless_json.canonical_json(result) == lossless_json.canonical_json(value)


def test_parse_keeps_long_numbers_when_the_document_has_none(engine):
    result = compile_one("$parse($).id", engine).of(f'{{"id": {HUGE}}}', {}, Names())
    assert lossless_json.dumps(result).decode() == HUGE


def test_variables_keep_long_numbers(engine):
    names = Names(trigger={"id": int(NEXT_ID) + 1})
    assert result_json(engine, "$trigger.id", names) == "7615900000000000125"


def test_a_mapping_keeps_the_type_of_each_field(engine):
    fields = {name: compile_one(name, engine) for name in ("id", "id_str", "amount")}
    mapped = Expressions(fields).values(DOCUMENT, Names())
    assert lossless_json.dumps(mapped).decode() == (
        f'{{"id":{ID},"id_str":"{ID}","amount":{AMOUNT}}}'
    )


def test_a_template_writes_every_digit(engine):
    template = compile_text("${id}/${amount}/${wei}", engine)
    assert template.text(DOCUMENT, Names()) == f"{ID}/{AMOUNT}/{WEI}"


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("id > amount", "true"),
        ("[id>0, huge<-1, 0>=id, id<=id, id<items[0].id]", "[true,true,false,true,true]"),
        ('id > "999999999999999999"', "true"),
        ('huge < "-9999999999999999999" /* a comment */', "true"),
        ("id > 0 ? id : id_str", ID),
        ("items[id > $$.id and n * 2 > 0].n", "1"),
        ('["10" < "9", name > "a", qty < 4, $exists(absent > 1)]', "[true,true,true,false]"),
        ("$sort([id, 999999999999999999, 5])", f"[5,999999999999999999,{ID}]"),
        ('[$sort(["9", "10"]), $sort(qty), $sort(absent)]', '["10","9",3]'),
        (
            "[id, -99999999999999999, huge, 999999999999999999]^(>$)",
            f"[{ID},999999999999999999,-99999999999999999,{HUGE}]",
        ),
        ("items^(n > 1 ? 0 : 1, id).n", "[2,1]"),
    ],
)
def test_large_numbers_are_ordered_by_value(engine, source, expected):
    assert result_json(engine, source) == expected


@pytest.mark.parametrize(
    "source",
    [
        "items[n < %.qty].n",
        "items.(n >= %.qty)",
        "items#$i[$i > 0].n",
        "(absent ?? 4) > 3 = true",
        "absent ?? 0 > 5",
        "-qty < 0 ? 'a<b' : 'c'",
        "$sort(items, function($l, $r) { $l.n < $r.n }).n",
        "items.n ~> $sort()",
        "$map([[2, 1]], $sort)",
        "[$sort([]), $sort([1])]",
        "items^(>n)[0].n",
        "items{$string(n > 1): n}",
        "$number('7') > qty",
        "($f := function($n) { $n <= 1 ? 1 : $n * $f($n - 1) }; $f(5))",
        "items.n > 1",
        "null > 1",
        "$count([1..90000][$ > 5])",
    ],
)
def test_a_large_number_elsewhere_does_not_change_an_ordering(engine, source):
    def outcome(value):
        try:
            return compile_one(source, engine).value(Document(DocumentId("0"), value), Names())
        except StepError:
            return StepError

    plain = {"qty": 2, "items": [{"n": 2}, {"n": 1}]}
    assert outcome(plain | {"id": int(ID)}) == outcome(plain)

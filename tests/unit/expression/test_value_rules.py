"""Each rule for values, with its result for a single document and for a batch."""

from typing import Any

import pytest

from molecule.expression.expression import NOTHING
from molecule.model.codec import lossless_json
from molecule.model.errors import StepError
from molecule.model.types.field_types import CALCULATED, nest
from tests.unit.expression.outcomes import document_of, typed

MONEY = "numeric(10,2)"
ORDER = document_of(
    lossless_json.loads(
        """{"z": 1, "price": 1.10, "qty": 3, "lab": 0.700, "net": "19.90", "open": "0.00",
        "code": "10", "word": "ten", "none": null, "id": 123456789012345678901234567890,
        "day": "2026-03-01", "berlin": "2026-03-01T01:00:00+01:00", "utc": "2026-03-01T00:30:00Z",
        "paid": null, "extra": {"b": [], "a": 1}, "days": ["2026-03-01"],
        "lines": [{"n": 2, "fee": "0.10"}, {"n": null, "fee": "0.20"}, {"n": 1}]}"""
    ),
    net=MONEY,
    open=MONEY,
    day="date",
    paid="date",
    extra="jsonb",
    days="date[]",
    lines=nest({"fee": MONEY}),
)
RULES = {
    "numbers are exact": {
        "price * qty": "3.3",
        "0.1 + 0.2 = 0.3": "true",
        "net - price * qty - 16.6": "0",
        "id + 1": "123456789012345678901234567891",
        "1 / 3": "0." + "3" * 34,
        "100 / 3 * 3": "100",
        "$round(2.675, 2)": "2.68",
        "$sum(lines.fee)": "0.3",
        "$average([0.1, 0.2])": "0.15",
        "$power(1.1, 2)": "1.21",
        "5.5 % 0.2": "0.1",
        "$string(-0.0)": '"0"',
    },
    "zero is false": {
        "open ? 'unpaid' : 'paid'": '"paid"',
        "[$not(open), $boolean(open), open and true, false or open]": "[true,false,false,false]",
        "open ?: 5": "5",
        "$count([$$][open])": "0",
        "$count($filter([$], function($row) { $row.open }))": "0",
        "$sub(net, net) ? 1 : 2": "2",
        "[$boolean('000'), $boolean('0.01'), $boolean(['0'])]": "[true,true,true]",
        "($a := '0.00'; [$a ?: 1, $a ? $a : 1, $a ? $a & '!'])": '["0.00","0.00","0.00!"]',
    },
    "text that meets a number is one": {
        "[code = 10, 10.0 = code, code != 10, code > 9, 9 < code]": "[true,true,false,true,true]",
        "[code in [9, 10], 10 in ['10.0']]": "[true,true]",
        "[code = '10.0', code < '9']": "[false,true]",
        "[word = 10, word != 10]": "[false,true]",
        "code * price": "11",
        "$sum([code, 1])": "11",
        "$round('1.26', 1)": "1.3",
        "$sort([code, 9])": '[9,"10"]',
    },
    "a copy keeps its digits": {
        "lab": "0.700",
        "{'value': lab, 'all': [price, net]}": '{"value":0.700,"all":[1.10,"19.90"]}',
        "lab & ' mmol/l'": '"0.700 mmol/l"',
        "$string(price)": '"1.10"',
        "$serialize([lab])": '"[0.700]"',
        "$sort([price, lab])": "[0.700,1.10]",
        "gone ?? lab": "0.700",
        "$parse('[2.50]')": "[2.50]",
        "lab * 1": "0.7",
    },
    "fields keep their order": {
        "{'b': 1, '2': 2, 'a': 3}": '{"b":1,"2":2,"a":3}',
        "$keys($)[[0..2]]": '["z","price","qty"]',
        "extra": '{"b":[],"a":1}',
        "$string(extra)": '"{\\"b\\":[],\\"a\\":1}"',
        "$merge([extra, {'c': 1, 'b': 2}])": '{"b":2,"a":1,"c":1}',
        "extra ~> |$|{'c': 2, 'b': 3}|": '{"b":3,"a":1,"c":2}',
        "['y', 'x', 'y']{$: $count($)}": '{"y":2,"x":1}',
        "$spread(extra)": '[{"b":[]},{"a":1}]',
        "extra = {'a': 1, 'b': []}": "true",
    },
    "dates compare by value": {
        "[berlin < utc, berlin = '2026-03-01T00:00:00.000Z']": "[true,true]",
        "[day = '2026-03-01T00:00:00', day < utc]": "[true,true]",
        "berlin in ['2026-03-01T00:00:00Z']": "true",
        "$sort([utc, berlin])[0] & '' = berlin & ''": "true",
        "$max([utc, berlin])": '"2026-03-01T00:30:00Z"',
        "$count($distinct([berlin, '2026-03-01T00:00:00Z']))": "1",
    },
    "empty items": {
        "lines^(n).n": "[1,2,null]",
        "lines^(>fee).n": "[null,2,1]",
        "[$sum(lines.n), $min(lines.n), $average(lines.n)]": "[3,1,1.5]",
        "$join(['a', none, 'b'], '-')": '"a-b"',
    },
}


@pytest.mark.parametrize(
    ("source", "expected"), [case for cases in RULES.values() for case in cases.items()]
)
def test_the_result(source: str, expected: str) -> None:
    assert lossless_json.dumps(typed(source, ORDER)[0]).decode() == expected


@pytest.mark.parametrize("empty", ["none", "paid", "gone", "none.inner"])
@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("@ ?? 'default'", "default"),
        ("@ & 'Acme'", "Acme"),
        ("[@ = null, @ = gone, @ != null, @ != 1, @ = '']", [True, True, False, True, False]),
        ("[@ in [1, null], @ in [1]]", [True, False]),
        ("[$exists(@), $boolean(@), $not(@), $contains(@, 'a')]", [False, False, True, False]),
        ("[$count(@), $count($list(@))]", [0, 0]),
        ("{'a': @} = {}", True),
    ],
)
def test_null_and_missing_act_alike(source: str, expected: Any, empty: str) -> None:
    assert repr(typed(source.replace("@", empty), ORDER)[0]) == repr(expected)


@pytest.mark.parametrize(
    "source",
    [
        *("@ + 1", "2 * @", "-@", "@ > 1", "$round(@, 2)", "$add('1', @)", "$number(@)", "$sum(@)"),
        *("$uppercase(@)", "$trim(@)", "$length(@)", "$string(@)", "$serialize(@)", "$sha256(@)"),
        *("$split(@, ',')", "$instant(@)", "$add_days(@, 1)", "$toMillis(@)"),
    ],
)
def test_an_empty_value_is_passed_on(source: str) -> None:
    assert typed(source.replace("@", "none"), ORDER)[0] is None
    assert typed(source.replace("@", "gone"), ORDER)[0] is NOTHING


@pytest.mark.parametrize(
    ("source", "declared"),
    [
        ("qty * 2", ""),
        ("qty / 2", CALCULATED),
        ("price * qty", CALCULATED),
        ("$mul(code, 2)", CALCULATED),
        ("$sum(lines.fee)", CALCULATED),
        ("$parse_date('05-MAR-2026', '[D01]-[MNn]-[Y0001]')", "date"),
        ("$parse_date('5.3.2026 10:30', '[D].[M].[Y] [H]:[m]')", "timestamp"),
        ("$add_days(day, 1)", "date"),
        ("$local_date(utc, 'Europe/Berlin')", "date"),
        ("$instant(berlin)", "timestamptz"),
        ("$now()", "timestamptz"),
        ("$fromMillis(0)", "timestamptz"),
        ("$fromMillis(0, '[Y]')", ""),
        ("$format_date(day, '[Y]-[M01]-[D01]')", ""),
        ("day & ''", ""),
        ("$string(net)", ""),
        ("net", MONEY),
        ("paid", "date"),
        ("paid ?? day", "date"),
        ("day ?? 'never'", ""),
        ("net ?? 0", MONEY),
        ("qty > 1 ? net : net * 1.19", CALCULATED),
        ("lines[n = 2].fee", MONEY),
        ("$map([day], function($one) { $one })", "date"),
        ("{'on': day, 'n': qty}", nest({"on": "date"})),
        ("$clone($).extra", "jsonb"),
        ("($ ~> |$|{'z': 2}|).days", "date[]"),
        ("lines[0] ~> |$|{'fee': 'free'}|", ""),
    ],
)
def test_the_type_of_a_result(source: str, declared: str) -> None:
    assert typed(source, ORDER)[1] == declared


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("word * 2", 'must be a number, but got "ten"'),
        ("word > 9", "compares two numbers or two strings"),
        ("'0.00' ? 'due' : 'paid'", "FIELD != 0"),
        ("($a := '0'; $a ? 'left: ' & $a : 'none')", "FIELD != 0"),
        ("$not('-0.0')", "FIELD != 0"),
        ("true and ' 000.00'", "FIELD != 0"),
        ("[{'a': '0'}][a]", "FIELD != 0"),
        ("$filter(['0'], function($a) { $a })", "FIELD != 0"),
        ("qty / open", "division by zero"),
        ("$toMillis('2026-02-31')", "2026-02-31"),
        ("$toMillis('soon', '[Y]-[M]-[D]')", "does not fit"),
        ("{'a': $sum}", "contains a function"),
    ],
)
def test_a_value_that_does_not_fit_is_an_error(source: str, message: str) -> None:
    with pytest.raises(StepError, match=message):
        typed(source, ORDER)

"""A key has the text that release 0.8.0 gave it, for generated expressions and records."""

import random

import pytest

from molecule.component.batches.mapping import keys_and_errors
from molecule.component.keys.key_expressions import as_key
from molecule.config import Limits
from molecule.data.rows.row_batches import Rows
from molecule.expression.engine_factory import create_engine
from molecule.expression.expression import compile_one
from molecule.expression.names import Names
from molecule.model.codec import lossless_json
from tests.upgrade import releases, spelled_keys

pytestmark = pytest.mark.slow

TYPES = {"rate": "decimal(12,2)"}
RECORDS = [
    *spelled_keys.RECORDS,
    '{"id":9007199254740991,"qty":1,"price":1e-7,"amount":-0.50,"no":5,"rate":"0.00"}',
    (
        '{"z":{"b":1.50,"a":[{"y":null,"10":2.0,"2":1e21}]},"id":6,"qty":-4,"price":1234.5678,'
        '"amount":0.1234567890123456,"no":6,"rate":"-7.05","suffix":""}'
    ),
]
FIXED = [
    *spelled_keys.KEYS.values(),
    "id & z",
    '"<no>" & id & $string(z) & $lowercase("R&D <1") & "</no>"',
    "$string(z, true)",
    "$string($spread(z))",
    "$string(z.*)",
    "$join($keys(z.a))",
    '$string($merge([$, {"a": 1.10}]))',
    """$serialize($parse('{"b": 1.10, "a": 2.0}'))""",
    'id & (suffix ?? null) & (suffix ?: "x")',
    'id & $number("1.10") & $number(rate)',
    "id & $formatNumber(amount, '0.00') & $round_half_up(price * qty, 2)",
]


def number(choose: random.Random, depth: int) -> str:
    if not depth:
        return choose.choice(["qty", "price", "amount", "no", "rate", "3", "1.10", "0.07"])
    left, right = number(choose, depth - 1), number(choose, choose.randrange(depth))
    forms = ["({} + {})", "({} - {})", "({} * {})", "({} / {})", "$sum([{}, {}])"]
    return choose.choice([*forms, "$average([{}, {}])", "$round({}, 2)"]).format(left, right)


def generated(count: int) -> list[str]:
    choose = random.Random(1)
    forms = ['id & "-" & {}', "$string([suffix, {}])", '$serialize({{"z": {}, "a": suffix}})']
    return [choose.choice(forms).format(number(choose, 1 + at % 2)) for at in range(count)]


def test_a_key_is_spelled_as_it_was_stored():
    sources = [*FIXED, *generated(400)]
    head = lossless_json.dumps({"sources": sources, "types": TYPES}).decode()
    given = f'{head[:-1]},"records":[{",".join(RECORDS)}]}}'
    output = releases.run(releases.shared_source("0.8.0"), "evaluate_expressions.py", stdin=given)
    records, engine = list(map(lossless_json.loads, RECORDS)), create_engine("jlens", Limits())
    stored, alone, in_batch = {}, {}, {}
    for source, results in zip(sources, lossless_json.loads(output), strict=True):
        key = as_key(compile_one(source, engine))
        keys, _ = keys_and_errors(key, Rows.of_values(records, TYPES), Names())
        for at in (at for at, result in enumerate(results) if result):
            stored[source, at], in_batch[source, at] = str(results[at][0]), keys[at]
            alone[source, at] = key.as_text(key.of(records[at], {}, Names(), TYPES))
    assert len(stored) > 5 * len(sources)
    assert {case: (text, alone[case]) for case, text in stored.items() if alone[case] != text} == {}
    assert in_batch == alone

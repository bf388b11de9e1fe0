"""A page of a profile's records is converted by column, with the result of one record at a time."""

import random
from typing import Any
from unittest import mock

from molecule.component.conversions import declared_values
from molecule.component.conversions.declared_values import DeclaredValues

FIELDS = {
    "id": {"type": "string"},
    "owner.age": {"type": "integer", "empty": ""},
    "owner.is_active": {"type": "boolean"},
    "prices.[]": {"type": "number"},
    "note": {"type": "string", "html": True},
}
VALUES = [None, "", "7", "007", "1.50", "true", "&amp;", 0, 7, 1.5, True, ["2", 3]]


def random_record(rng: random.Random, values: list[Any]) -> Any:
    owner = {name: rng.choice(values) for name in rng.sample(["age", "is_active"], 1)}
    record = {name: rng.choice(values) for name in ("id", "prices", "note")} | {"owner": owner}
    changes = [{"owner": rng.choice(values)}, {"owner.age": rng.choice(values)}, *[{}] * 6]
    return rng.choice([rng.choice(values), *[record | rng.choice(changes)] * 9])


def test_a_page_reads_like_its_single_records() -> None:
    types, rng = DeclaredValues(FIELDS), random.Random(1)
    for _ in range(300):
        values = rng.sample(VALUES, 2)
        page = [random_record(rng, values) for _ in range(rng.randrange(4))]

        assert repr(list(types.read_all(page))) == repr(list(map(types.read, page)))


def test_a_page_that_has_its_types_is_not_converted_by_record() -> None:
    types = DeclaredValues({name: FIELDS[name] for name in ("id", "owner.age")})
    page = [{"id": "a", "owner": {"age": 7}}, {"id": "b", "owner": None}] * 50

    with mock.patch.object(declared_values, "_converted") as convert:
        assert types.read_all(page) == page

    assert convert.call_count == 0

"""`map`: objects inside of the new value."""

from typing import Any

import pytest

from molecule.component.contract import Emit
from molecule.model.errors import StepError
from tests.components.builders import a_context, a_document, a_step

CUSTOMER = """
type: map
to:
  number: id
  customer:
    name: $uppercase(name)
    "tags[]": tags
    address: {city: town, zip: zip}
"""


def gives(config: str, value: Any) -> Any:
    found = a_step(config).component.process(a_document(value), a_context())
    assert isinstance(found, Emit)
    return found.document.value


def test_an_object_inside_is_written_as_it_will_look() -> None:
    assert gives(CUSTOMER, {"id": 7, "name": "Ada", "tags": "new", "town": "Bonn"}) == {
        "number": 7,
        "customer": {"name": "ADA", "tags": ["new"], "address": {"city": "Bonn"}},
    }


def test_a_list_as_document_is_seen_as_one_by_every_field() -> None:
    config = "type: map\nto: {a: $count($), b: {c: $count($)}}"
    assert gives(config, [{"n": 1}]) == {"a": 1, "b": {"c": 1}}
    assert gives("type: map\nto: {b: {c: $count($)}}", []) == {"b": {"c": 0}}


def test_an_error_names_the_field_inside() -> None:
    with pytest.raises(StepError, match=r"to\.customer\.name: .* in \$uppercase\(name\)"):
        gives(CUSTOMER, {"id": 7, "name": 5})

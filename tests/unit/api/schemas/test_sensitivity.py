"""One declaration decides what OpenAPI publishes, and what a viewer and a hub see."""

from typing import TypedDict

import pytest
from pydantic import TypeAdapter

from molecule.hybrid.relay.response_filter import Disclosure, placeholder
from molecule.model.operations.catalog import all_operations
from molecule.model.responses.filtering import Shape, fields_of
from molecule.model.responses.sensitivity import BusinessKey, ErrorText, Metadata, Payload
from molecule.node.access.payloads.redaction import REDACTED, Redaction


class Order(TypedDict):
    state: Metadata[str]
    customer: BusinessKey[str]
    problem: ErrorText[str]
    lines: Payload[list[int]]


ORDER = {"state": "open", "customer": "jones", "problem": "no stock", "lines": [7], "added": 1}


def is_classified(shape: Shape | None) -> bool:
    if shape is None:
        return False
    if shape.model:
        return all(map(is_classified, fields_of(shape.model).values()))
    return bool(shape.sensitivity) or is_classified(shape.item or shape.entry)


def test_every_field_of_every_model_has_a_sensitivity():
    models = {operation.response for operation in all_operations() if operation.response}
    assert [model for model in models if not is_classified(Shape(model=model))] == []


@pytest.mark.parametrize("hint", [str, int | None, list[str], dict[str, int]])
def test_a_field_without_a_sensitivity_is_an_error(hint):
    with pytest.raises(TypeError, match=r"Report\.note has no sensitivity"):
        fields_of(TypedDict("Report", {"note": hint}))


def test_the_schema_has_the_declared_fields():
    assert TypeAdapter(Order).json_schema()["required"] == ["state", "customer", "problem", "lines"]


def test_a_viewer_sees_only_metadata():
    expected = {"state": "open", "customer": REDACTED, "problem": REDACTED, "lines": []}
    assert Redaction(lambda _resource: False).record(Order, ORDER) == expected


def test_a_hub_sees_metadata_and_the_opt_ins():
    disclosure = Disclosure("east", ("error_messages",), b"key")
    customer = placeholder("business_keys")
    expected = {"state": "open", "customer": customer, "problem": "no stock", "lines": []}
    assert disclosure.record(Order, ORDER) == expected
    assert disclosure.withheld == {"business_keys", "payloads"}

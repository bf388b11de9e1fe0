"""A component takes a row with bytes, as a query returns it, or names the field or the fix."""

import re
from dataclasses import replace

from molecule.model.errors import StepError
from molecule.sdk.testing import contract, make_step
from tests.components.builders import REGISTRY, a_context, a_document


def error_with(component, photo):
    example = component.spec.example
    given = tuple(one | {"photo": photo} if type(one) is dict else one for one in example.given)
    spec = replace(component.spec, example=replace(example, given=given))
    try:
        contract.check_example(replace(component, spec=spec), REGISTRY)
    except AssertionError:  # The output has the added field.
        return None
    except StepError as error:
        return error.message
    return None


def test_every_example_takes_a_binary_field():
    errors = {
        one.type: error_with(one, b"\xff\xd8")
        for one in REGISTRY.components()
        if contract.check_example in contract.CHECKS[one.kind] and not error_with(one, "/9g=")
    }
    assert not any(errors[name] for name in ("file.write", "http.request", "respond", "queue.put"))
    assert not [
        error for error in errors.values() if error and not re.search("photo|base64", error)
    ]


def test_a_queue_item_keeps_its_bytes():
    step = make_step("{type: queue.put, queue: q}").component
    request = step.prepare(a_document({"photo": b"\xff\xd8"}), a_context())
    assert (request.body["value"], request.types) == ('{"photo":"/9g="}', {"photo": "bytea"})

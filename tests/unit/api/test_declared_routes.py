"""A declaration is enough to serve, validate and publish a route."""

from typing import Annotated, Literal, Required, TypedDict

import pytest
from pydantic import Field

from molecule.api.http import bodies
from molecule.api.http.argument_models import body_model
from molecule.model.errors import InvalidInput
from molecule.model.operations.catalog import all_operations, relayed_operations
from molecule.model.operations.declaration.routes import JsonBody
from molecule.model.operations.request_fields import declared_fields
from molecule.model.responses.sensitivity import BUSINESS_KEY, Metadata
from tools.published_routes import published_routes


class Arguments(TypedDict, total=False):
    mode: Required[Metadata[Literal["on", "off"]]]
    limit: Annotated[Metadata[int], Field(ge=1)]
    plan: Annotated[bool, Field(default=False)]
    address: str


MODEL = body_model(JsonBody("ExampleBody", without=("address",)), Arguments)


def test_a_body_gains_its_defaults_and_loses_its_nulls():
    body = bodies.validate({"mode": "on", "limit": None}, MODEL)
    assert body.model_dump(exclude_none=True) == {"mode": "on", "plan": False}


@pytest.mark.parametrize(
    ("body", "problem"),
    [
        ({}, "mode: field required"),
        ({"mode": "on", "limit": 0}, "limit: input should be greater"),
        ({"mode": "on", "limit": "1"}, "limit: input should be a valid integer"),
        ({"mode": "on", "plan": None}, "plan: input should be a valid boolean"),
        ({"mode": "on", "address": "x"}, "address: unknown field"),
    ],
)
def test_a_body_is_validated_as_its_arguments_are_annotated(body, problem):
    with pytest.raises(InvalidInput, match=problem):
        bodies.validate(body, MODEL)


def test_each_route_is_declared_once_and_served():
    declared = [
        (route.method, route.template) for each in all_operations() for route in each.routes
    ]
    # Submissions and waits have their own calls to the node, and so no operation.
    submissions = [
        ("POST", "/executions"),
        ("POST", "/executions:batch"),
        ("POST", "/executions/{execution}/retry"),
        ("GET", "/executions/{execution}/result"),
    ]
    assert sorted(declared + submissions) == sorted(published_routes())


def test_bodies_that_share_a_published_name_have_the_same_fields():
    fields = {}
    for operation in all_operations():
        body = getattr(operation.route, "body", None)
        if isinstance(body, JsonBody):
            schema = body_model(body, operation.arguments).model_json_schema()["properties"]
            assert fields.setdefault(body.name, schema) == schema, operation.name


def test_the_manual_can_list_every_relayed_operation_and_nested_opt_in():
    assert [name for name, each in relayed_operations().items() if not each.route] == []
    fields = declared_fields(relayed_operations()["begin_bulk"])
    assert [field.name for field in fields if field.sensitivity is BUSINESS_KEY] == ["key"]

"""Every operation has a route that sends it, with the arguments that its definition declares."""

import re
from typing import Any

import httpx2
import orjson
import pytest
from pydantic import BaseModel

from molecule.api.http import bodies
from molecule.model.operations.catalog import all_operations
from molecule.model.operations.declaration.base import ActionOperation, ReadOperation
from molecule.model.operations.gateway import (
    AUTHENTICATE_LISTENER_REQUEST,
    GET_CHANGE_FEED,
    LIST_LISTENERS,
)
from molecule.wire.v1.door_pb2 import ActRequest, ReadRequest
from tests.fakes.gateway_service import FakeGatewayService

OPERATIONS = all_operations()
ACTIONS = {each.name: each for each in OPERATIONS if isinstance(each, ActionOperation)}
READS = {each.name: each for each in OPERATIONS if isinstance(each, ReadOperation)}
SAMPLES: dict[str, Any] = {
    "files": {"a.yaml": ""},
    "answers": [],
    "condition": "equals",
    "submissions": [],
    "priority": 0,
    "expires": "",
    "base64": "",
    "uploads": {},
    "processes": {},
    "content": b"",
}
"""Values for the body fields that a route inspects before it calls the node."""


async def body_with_every_field(_request: object, model: type[BaseModel], **_: Any) -> BaseModel:
    return model.model_construct(**{name: SAMPLES.get(name, "x") for name in model.model_fields})


@pytest.fixture
async def sent(
    http: httpx2.AsyncClient, node_client: FakeGatewayService, monkeypatch: pytest.MonkeyPatch
) -> list[Any]:
    """The requests that reach the node when every documented route is called once."""
    monkeypatch.setattr(bodies, "read", body_with_every_field)
    for template, methods in (await http.get("/api/openapi.json")).json()["paths"].items():
        for method, route in methods.items():
            names = {parameter["name"] for parameter in route.get("parameters", ())}
            applies = method == "post" and "settings_only" in names
            query = {"environment": "dev"} if applies else {}
            path = re.sub(r"\{.*?\}", "x", template.replace("{sha256}", "0" * 64))
            await http.request(method, path, params=query, json={})
    await http.post("/api/v1/auth/logout", headers={"authorization": "Bearer mol_session_x"})
    for method in ("tools/list", "tools/call"):
        message = {"jsonrpc": "2.0", "id": 1, "method": method, "params": {"name": "dev_x"}}
        await http.post("/mcp", json=message)
    return node_client.calls


def test_wire_names_are_unique() -> None:
    assert len(ACTIONS) + len(READS) == len(OPERATIONS)


@pytest.mark.filterwarnings("ignore:Pydantic serializer warnings")
@pytest.mark.usefixtures("own_app")
async def test_every_operation_has_a_route(sent: list[Any]) -> None:
    """Listeners are undocumented routes; tests/unit/api/ingress covers their operations."""
    reads = {call.resource for call in sent if isinstance(call, ReadRequest)}
    actions = {call.action for call in sent if isinstance(call, ActRequest)}
    reads.add(GET_CHANGE_FEED.name)  # Only an open event stream sends it.
    reads.add("scim_find")  # test_scim.py covers the SCIM protocol.
    actions |= {"scim_store", "scim_delete"}
    assert reads | {LIST_LISTENERS.name, "csrf_check", "webhook_capture_listener"} == set(READS)
    internal = {AUTHENTICATE_LISTENER_REQUEST.name, "listener_refusal", "store_webhook_capture"}
    assert actions | internal == set(ACTIONS)


@pytest.mark.filterwarnings("ignore:Pydantic serializer warnings")
@pytest.mark.usefixtures("own_app")
async def test_routes_send_the_declared_arguments(sent: list[Any]) -> None:
    """A type checker cannot compare a request body's model with the operation's `TypedDict`."""
    for call in sent:
        if isinstance(call, ActRequest):
            declared = ACTIONS[call.action].arguments
            keys = set(orjson.loads(call.json or b"{}"))
            assert declared.__required_keys__ <= keys, call.action
            assert keys <= declared.__required_keys__ | declared.__optional_keys__, call.action

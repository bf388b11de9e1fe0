"""Redaction keeps codes and names, and hides every field that is not known to be safe."""

import json

import pytest

from molecule.access.grants import Resource, Right
from molecule.access.policy import ADMIN, Actor, ActorKind
from molecule.model.errors import InvalidInput, MoleculeError, WrongState
from molecule.model.operations.base import ReadOperation
from molecule.model.operations.processes import DRY_RUN
from molecule.node.access.api_call import ApiCall
from molecule.node.access.payloads.payload_guard import PayloadGuard, reveals_payloads
from molecule.node.access.payloads.redaction import REDACTED, redact
from molecule.node.access.roles.permission_catalog import all_operations
from molecule.wire.v1.door_pb2 import Credentials

WITHOUT_PAYLOADS = Actor(ActorKind.USER, "anna", rights=(Right(("process.*", "report.*")),))


def hidden(view):
    return redact(view, lambda _resource: False)


def test_every_operation_declares_whether_it_is_redacted():
    undeclared = [operation.name for operation in all_operations() if operation.redact is None]
    assert undeclared == [], "set redact=True if the response can hold payloads, or else False"


async def test_an_undeclared_operation_is_redacted():
    operation = ReadOperation("report", permission="report.read")
    call, view = ApiCall(operation, "", {}, Credentials()), {"note": "secret"}
    assert await PayloadGuard().filter_view(WITHOUT_PAYLOADS, call, view) == {"note": REDACTED}
    assert await PayloadGuard().filter_view(ADMIN, call, view) == view


@pytest.mark.parametrize("kind", [InvalidInput, MoleculeError, WrongState])
@pytest.mark.parametrize(("actor", "message"), [(WITHOUT_PAYLOADS, REDACTED), (ADMIN, "secret")])
async def test_a_workers_error_in_a_dry_run_needs_payload_read(kind, actor, message):
    error = kind("secret")
    call = ApiCall(DRY_RUN, "orders", {}, Credentials())
    await PayloadGuard().filter_error(actor, call, error)
    assert (error.message, str(error)) == (message, message)


def test_an_unknown_field_is_hidden_and_keeps_its_type():
    view = {"step": "a", "count": 3, "new": "secret", "map": {"id": "secret"}, "list": ["secret"]}
    assert hidden(view) == {"step": "a", "count": 3, "new": REDACTED, "map": {}, "list": []}


def test_a_numeric_payload_is_hidden():
    page = {"items": [{"item": 1, "value": 4711}]}
    assert reveals_payloads(page)
    assert hidden(page) == {"items": [{"item": 1, "value": None}]}
    assert not reveals_payloads(hidden(page))


def test_each_item_is_judged_by_its_own_process():
    items = [{"environment": name, "process": "p", "error": "secret"} for name in ("dev", "prod")]
    page = redact({"items": items}, lambda resource: resource == Resource("dev", "p"))
    assert [item["error"] for item in page["items"]] == ["secret", REDACTED]


def test_explanations_keep_the_step_and_the_code():
    ended = {"state": "FAILED", "step": "check", "error_code": "BAD", "error": "secret"}
    held = {"reason": "key_held", "concurrency_key": "secret"}
    answers = [
        {"question": "ended", "text": "failed (BAD secret)", "facts": ended},
        {"question": "pending", "text": "its key secret is held", "facts": held},
        {"question": "here", "text": "is assigned to n1", "facts": {}},
    ]
    why = hidden({"answers": answers})
    assert "secret" not in json.dumps(why)
    assert why["answers"][0]["text"] == f"failed, in step check, BAD {REDACTED}"
    assert why["answers"][2]["text"] == "is assigned to n1"


def test_the_change_history_hides_the_filter_of_a_bulk_action():
    change = {"kind": "bulk", "times": 1, "text": "cancel 2: track.order=secret"}
    assert hidden(change)["text"] == f"cancel 2: {REDACTED}"

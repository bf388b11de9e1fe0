"""Redaction keeps codes and names, and hides every field that is not known to be safe."""

import json

from molecule.access.grants import Resource
from molecule.node.access.payloads.payload_guard import reveals_payloads
from molecule.node.access.payloads.redaction import REDACTED, redact


def hidden(view):
    return redact(view, lambda _resource: False)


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

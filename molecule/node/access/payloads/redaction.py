"""Remove payloads, and text that may quote them, from a JSON view.

Invariant: a string, list or object is kept only if its field is in the allow list. A field added to
a view is therefore hidden until it is listed here.
"""

import contextlib
from collections.abc import Callable, Iterator, Mapping
from contextvars import ContextVar
from typing import Any, Final

from molecule.access.grants import Resource
from molecule.model.naming import effect_keys
from molecule.model.runtime import reason_codes

REDACTED: Final = "[redacted: needs payload.read]"

_IDENTIFIERS: Final = """
    id execution executions environment process version replaced origin part_of node worker step
    stood_at begins_at slowest_step document connection queue table listener item approval
    effect effect_key request_digest redriven_as held_for postmortem traceparent signal signals
    callback approvals waits_for trigger_node next subject group nodes since until
"""
_CODES: Final = """
    state reason kind type class action outcome error_code error_class code durability assume
    resolution cause hint how breach limit word part question choice choices on_timeout failover
    overlap pause_mode log_level trigger_state incomplete assumed source superseded
"""
_OPERATOR_INPUT: Final = """
    actor by paused_by settled_by stopped_by trigger_paused_by pause_reason trigger_pause_reason
    from not_from schedule
"""
_CONTAINERS: Final = """
    items facts answers doubts awaited last_death death not_chosen deployments former versions
    held_keys deadline_breaches decision plan effects kinds samples attempts selection
"""
_SAFE_FIELDS: Final = frozenset(f"{_IDENTIFIERS}{_CODES}{_OPERATOR_INPUT}{_CONTAINERS}".split())
CONTENT_FIELDS: Final = frozenset(
    {"documents", "edited_documents", "value", "show", "sent", "case", "sample_data", "test_files"}
)
"""The fields that hold a payload itself, which may also be a number or a boolean."""
_SAFE_QUESTIONS: Final = frozenset(
    {"no_leader", "accepted", "here", "repeated", "refused", "waiting", "pending", "slow"}
)
"""The answers of `why` whose text quotes no data, unless it concerns a concurrency key."""
_IS_ALIASING: Final = ContextVar("is_aliasing", default=False)


@contextlib.contextmanager
def aliasing(*, is_active: bool) -> Iterator[None]:
    """Keep the keys that the caller replaces with aliases, by which a hub can act on them."""
    token = _IS_ALIASING.set(is_active)
    try:
        yield
    finally:
        _IS_ALIASING.reset(token)


def is_aliasing() -> bool:
    """Return whether the current request names and receives keys only by their aliases."""
    return _IS_ALIASING.get()


def redact(view: Mapping[str, Any], may_read: Callable[[Resource], bool]) -> Mapping[str, Any]:
    """Return `view` with payloads only in the parts whose process `may_read` accepts."""
    environment = view.get("environment")
    if environment and may_read(Resource(environment, view.get("process") or "")):
        return view
    redacted = {field: _redact_field(field, value, may_read) for field, value in view.items()}
    for field in ("effect", "effects") if "kinds" in view or "sent" in view else ():
        if field in view:  # A bulk action and a dry run describe effects instead of naming keys.
            redacted[field] = view[field]
    if "text" in view:
        redacted["text"] = _explanation_text(view) if "question" in view else _change_text(view)
    if view.get("answer") in ("done", "not_done", "fail", "ask") and "effect" in view:
        redacted["answer"] = view["answer"]
    return redacted


def _redact_field(field: str, value: Any, may_read: Callable[[Resource], bool]) -> Any:
    if field in ("refusals", "sent_to"):  # Counts by error code or by host.
        return value
    if field in ("effect", "effect_key", "effects") and isinstance(value, str):
        return value if is_aliasing() or effect_keys.is_generated(value) else REDACTED
    if field in _SAFE_FIELDS or (field == "error" and isinstance(value, Mapping)):
        if isinstance(value, list | tuple):
            return [_redact_field(field, element, may_read) for element in value]
        return redact(value, may_read) if isinstance(value, Mapping) else value
    # Keep the type, so that the response still matches its schema.
    if isinstance(value, Mapping):
        return {}
    if isinstance(value, list | tuple):
        return []
    if field in CONTENT_FIELDS:
        return None
    return value if value in (None, "") or isinstance(value, int | float) else REDACTED


def _explanation_text(answer: Mapping[str, Any]) -> str:
    """Return the text of an answer of `why`, rebuilt from its codes if it may quote data."""
    facts = answer["facts"]
    reason = facts.get("reason", "")
    if answer["question"] in _SAFE_QUESTIONS and not reason.startswith("key_"):
        return str(answer["text"])
    parts = (
        facts.get("state", "").lower(),
        facts.get("caught_errors") and f"caught errors: {facts['caught_errors']}",
        reason and reason_codes.explain(reason),
        facts.get("step") and f"in step {facts['step']}",
        facts.get("error_code"),
    )
    return f"{', '.join(filter(None, parts))} {REDACTED}".lstrip()


def _change_text(change: Mapping[str, Any]) -> str:
    """Return the text of a change history entry, without the filter of a bulk action."""
    summary, separator, _ = str(change["text"]).partition(": ")
    if change.get("kind") == "bulk" and separator:
        return f"{summary}: {REDACTED}"
    return str(change["text"]) if "times" in change else REDACTED

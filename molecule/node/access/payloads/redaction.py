"""Remove from a response the payloads, and the text that may quote them."""

import contextlib
from collections.abc import Callable, Container, Iterator, Mapping
from contextvars import ContextVar
from typing import Any, Final

from molecule.access.grants import Resource
from molecule.model.responses.bulk_actions import ChangeShape
from molecule.model.responses.filtering import ResponseFilter, Shape, View
from molecule.model.responses.sensitivity import PAYLOAD, QUEUE_NAME, Sensitivity
from molecule.model.responses.timelines import Reason
from molecule.model.runtime import scheduling_reasons

REDACTED: Final = "[redacted: needs payload.read]"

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


class Redaction(ResponseFilter):
    """Keeps payloads only in the objects whose process `may_read` accepts."""

    def __init__(
        self, may_read: Callable[[Resource], bool], declared_queues: Container[str] = ()
    ) -> None:
        self._may_read, self._declared_queues = may_read, declared_queues

    def record(self, model: type, view: View) -> dict[str, Any]:
        """Return an object for the caller, with a summary in place of a text that quotes data."""
        environment = view.get("environment")
        if environment and self._may_read(Resource(environment, view.get("process") or "")):
            return dict(view)
        redacted = super().record(model, view)
        if model is Reason:
            redacted["text"] = _explanation_text(view)
        elif model is ChangeShape:
            redacted["text"] = _change_text(view)
        return redacted

    def disclose(self, sensitivity: Sensitivity, value: Any, _shape: Shape, /) -> Any:
        """Return a value, or a replacement of the same type."""
        if not sensitivity.needs_payload_read or (sensitivity.is_aliased and is_aliasing()):
            return value
        if isinstance(value, Mapping):
            return {}
        if isinstance(value, list | tuple):
            return []
        if sensitivity is PAYLOAD:
            return None
        if not isinstance(value, str):
            return 0
        is_declared = sensitivity is QUEUE_NAME and value in self._declared_queues
        is_safe = sensitivity.is_metadata(value) or sensitivity.is_visible_at_site(value)
        return value if is_declared or is_safe else REDACTED


def _explanation_text(answer: Mapping[str, Any]) -> str:
    """Return the text of an answer of `why`, rebuilt from its codes if it may quote data."""
    facts = answer["facts"]
    reason = facts.get("reason", "")
    if answer["question"] in _SAFE_QUESTIONS and not reason.startswith("key_"):
        return str(answer["text"])
    parts = (
        facts.get("state", "").lower(),
        facts.get("caught_errors") and f"caught errors: {facts['caught_errors']}",
        reason and scheduling_reasons.explain_end(reason, facts.get("error_code")),
        facts.get("step") and f"in step {facts['step']}",
        facts.get("error_code"),
    )
    return f"{', '.join(filter(None, parts))} {REDACTED}".lstrip()


def _change_text(change: Mapping[str, Any]) -> str:
    """Return the text of a change history entry, without the filter of a bulk action."""
    summary, separator, _ = str(change["text"]).partition(": ")
    if change.get("kind") == "bulk" and separator:
        return f"{summary}: {REDACTED}"
    return str(change["text"])

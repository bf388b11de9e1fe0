"""The `diff` step: find what changed since the previous complete list."""

import asyncio
from collections.abc import Callable
from typing import Any, Final, TypeVar

from molecule.component import whole
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.queueing import Comparer
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import NOTHING, data_error
from molecule.model import json_numbers, payload
from molecule.model.document import Document
from molecule.model.effect import Effect

_Entry = tuple[str, Any, Any]
"""A document's key, its value and the part of the value that is compared."""
_Found = TypeVar("_Found")
_ON_LOOP_MAX: Final = 500


@operation(
    "diff",
    Spec(
        summary=(
            "Compare the list with the previous list that this step saw, and output the changes."
        ),
        fields={
            "by": Field.expression("Expression for the key of a document. Keys must be unique."),
            "compare": Field.expression(
                "Expression for the part of a document to compare. Default: the whole value.",
                required=False,
            ),
        },
        per="list",
        effect=None,
        inside="cluster",
        of_whole=True,
        errors=(
            "`data`: a key is missing or duplicated, or (`incomplete`) a document of the "
            "list failed earlier. `limit`: the whole list exceeds `document_bytes_max`. "
            "`transient.definite`: never."
        ),
        across_failover=(
            "The next owner compares with the same baseline. The new list becomes the "
            "baseline when the execution completes."
        ),
        example=Example(
            config="{type: diff, by: id}",
            given=({"id": "A1", "name": "Ada"}, {"id": "B2", "name": "Bob"}),
            gives=(
                (
                    "compare 2",
                    {
                        "step": "step",
                        "entries": [
                            ["A1", {"id": "A1", "name": "Ada"}, None],
                            ["B2", {"id": "B2", "name": "Bob"}, None],
                        ],
                    },
                ),
            ),
        ),
    ),
)
class Diff:
    """Outputs each change as `{change, key, value, before}`, where `change` is its kind."""

    effect = Effect.IDEMPOTENT
    default_output = "replace"

    def __init__(self, config: Config) -> None:
        self._by = config.expression("by")
        self._compare = config.optional_expression("compare")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request that holds the whole list with its keys."""
        entries: dict[str, list[Any]] = {}
        for one in whole.separated(document):
            key = self._by.text(one, context.names)
            if key in entries:
                raise data_error(f"by: two documents have the key {key!r}", field="by")
            seen = self._compare.value(one, context.names) if self._compare else None
            entries[key] = [key, one.value, None if seen is NOTHING else seen]
        return Request(
            f"compare {len(entries)}", {"step": context.step, "entries": list(entries.values())}
        )

    async def perform(self, client: Comparer, request: Request, call: CallContext) -> Reply:
        """Return the added and changed entries in list order, followed by the removed ones."""
        entries: list[_Entry] = request.body["entries"]
        # A long list takes seconds, so use a thread to keep the worker responsive.
        beside = asyncio.to_thread if len(entries) > _ON_LOOP_MAX else _here
        brought = await beside(payload.encode_value, entries)
        call.before_send()
        found = await client.compare(request.body["step"], brought, effect_key=call.effect_key)
        changes = await beside(self._changes, entries, found)
        return Reply(tuple(changes), f"{request.target}: {len(changes)} changed")

    def _changes(self, entries: list[_Entry], found: bytes) -> list[dict[str, Any]]:
        last: list[_Entry] = payload.decode_value(found) if found else []
        before = {key: (value, seen) for key, value, seen in last}
        changes = []
        for key, value, seen in entries:
            known = before.pop(key, None)
            if known is None:
                changes.append(_change("added", key, value, None))
            elif not (_same(seen, known[1]) if self._compare else _same(value, known[0])):
                changes.append(_change("changed", key, value, known[0]))
        gone = [_change("removed", key, None, value) for key, (value, _) in before.items()]
        return changes + gone


async def _here(work: Callable[..., _Found], *given: Any) -> _Found:
    return work(*given)


def _same(one: Any, other: Any) -> bool:
    """Compare by JSON rules: 2.0 equals 2 but, unlike in Python, true does not equal 1."""
    if one != other:
        return False
    if payload.encode_value(one) == payload.encode_value(other):
        return True
    plain, before = json_numbers.normal(one), json_numbers.normal(other)
    return payload.encode_value(plain) == payload.encode_value(before)


def _change(change: str, key: str, value: Any, before: Any) -> dict[str, Any]:
    return {"change": change, "key": key, "value": value, "before": before}

"""The `diff` step: find what changed since the previous complete list."""

import asyncio
from collections.abc import Callable
from typing import Any, Final, TypeVar

from molecule.component import document_lists
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.queue_clients import Comparer
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import NOTHING, data_error
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.encoding import lossless_json, payload

_Entry = tuple[str, Any, Any]
"""A document's key, its value and the part of the value that is compared."""
_Result = TypeVar("_Result")
_ON_LOOP_MAX: Final = 500


@operation(
    "diff",
    Spec(
        summary=("Output what changed in this step's input since the last completed execution."),
        fields={
            "by": Field.expression("Expression for the key of a document. Keys must be unique."),
            "compare": Field.expression(
                "Expression for the part of a document to compare. Default: the "
                "document's whole value.",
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
            "The node that takes over compares with the same previous list. The new list "
            "replaces the previous one when the execution completes."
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
        """Build a request that holds every document of the list with its `by` key."""
        entries: dict[str, list[Any]] = {}
        for item in document_lists.unpack_documents(document):
            key = self._by.text(item, context.names)
            if key in entries:
                raise data_error(f"by: two documents have the key {key!r}", field="by")
            compared = self._compare.value(item, context.names) if self._compare else None
            entries[key] = [key, item.value, None if compared is NOTHING else compared]
        return Request(
            f"compare {len(entries)}", {"step": context.step, "entries": list(entries.values())}
        )

    async def perform(self, client: Comparer, request: Request, call: CallContext) -> Reply:
        """Return the added and changed entries in list order, followed by the removed ones."""
        entries: list[_Entry] = request.body["entries"]
        # A long list takes seconds, so use a thread to keep the worker responsive.
        run = asyncio.to_thread if len(entries) > _ON_LOOP_MAX else _run_inline
        encoded = await run(payload.encode_value, entries)
        call.before_send()
        baseline = await client.compare(request.body["step"], encoded, effect_key=call.effect_key)
        changes = await run(self._changes, entries, baseline)
        return Reply(tuple(changes), f"{request.target}: {len(changes)} changed")

    def _changes(self, entries: list[_Entry], baseline: bytes) -> list[dict[str, Any]]:
        last: list[_Entry] = payload.decode_value(baseline) if baseline else []
        before = {key: (value, compared) for key, value, compared in last}
        changes = []
        for key, value, compared in entries:
            previous = before.pop(key, None)
            if previous is None:
                changes.append(_change("added", key, value, None))
            elif not (
                _json_equal(compared, previous[1])
                if self._compare
                else _json_equal(value, previous[0])
            ):
                changes.append(_change("changed", key, value, previous[0]))
        removed = [_change("removed", key, None, value) for key, (value, _) in before.items()]
        return changes + removed


async def _run_inline(work: Callable[..., _Result], *args: Any) -> _Result:
    return work(*args)


def _json_equal(left: Any, right: Any) -> bool:
    """Compare by JSON rules: 2.0 equals 2 but, unlike in Python, true does not equal 1."""
    if left != right:
        return False
    if payload.encode_value(left) == payload.encode_value(right):
        return True
    plain, before = lossless_json.normalize(left), lossless_json.normalize(right)
    return payload.encode_value(plain) == payload.encode_value(before)


def _change(change: str, key: str, value: Any, before: Any) -> dict[str, Any]:
    return {"change": change, "key": key, "value": value, "before": before}

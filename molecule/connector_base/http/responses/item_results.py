"""Match the results in a bulk API's response to the items of the request.

Invariant: an item is set aside only if the response refuses it. A response that cannot be matched
to the items leaves the outcome of the whole request unknown.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from http import HTTPStatus
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.contract import FailedRecord, Receipt, Reply, Request, StepContext
from molecule.component.spec import Field
from molecule.connector_base.http.responses.body_errors import body_expression, evaluate
from molecule.connector_base.http.responses.bulk_responses import count_items
from molecule.connector_base.http.responses.error_responses import retry_after_ms, summarize
from molecule.expression.expression import data_error
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig, StepError

FIELDS: Final = {
    "item_results": Field.expression(
        "For a [bulk API](../connectors/http.md#bulk-apis): expression on the response that "
        "returns one result for each item. Refused items become dead letters, and the step outputs "
        "a list with the `{item, result}` of each other one.",
        required=False,
        of_answer=True,
    ),
    "item_error_if": Field.expression(
        "Condition on one of `item_results` that holds if its item was refused.",
        required=False,
        of_answer=True,
    ),
    "item_retry_if": Field.expression(
        "Condition on the result of a refused item that holds if the refusal is temporary and had "
        "no effect. The item is then sent again. Defaults to `status = 429`.",
        required=False,
        of_answer=True,
    ),
    "item_errors": Field.expression(
        "Like `item_results`, for a response that lists only the refused items.",
        required=False,
        of_answer=True,
    ),
    "items_field": Field.text(
        "Field of the document that holds the items. By default, the document is the list.",
        required=False,
    ),
    "item_key": Field.expression(
        "Expression on an item that returns the key by which its result names it. By default, "
        "results are in the order of the items.",
        required=False,
        of_answer=True,
    ),
    "result_key": Field.expression(
        "Expression on a result that returns its item's key. Defaults to `item_key`.",
        required=False,
        of_answer=True,
    ),
    "result_index": Field.expression(
        "Expression on a result that returns its item's position, counted from 0.",
        required=False,
        of_answer=True,
    ),
}
ITEM_REFUSED: Final = "item_refused"


@dataclass(frozen=True, slots=True, kw_only=True)
class BulkReply(Reply):
    """The outcome of each item of one request."""

    throttled: tuple[int, ...]
    """The positions of those `failed_records` that may be sent again."""
    retry_after_ms: int


class ItemResults:
    """The rules by which one step finds the outcome of each item."""

    def __init__(self, config: Config) -> None:
        """Read a step's `FIELDS`. Raises `InvalidConfig`."""
        results = body_expression(config, "item_results")
        errors = body_expression(config, "item_errors")
        if (listed := results or errors) is None or (results and errors):
            raise InvalidConfig("item_results: a bulk request needs either this or `item_errors`")
        self._listed = listed
        self.lists_all = results is not None
        """Whether a response has a result for each item, and not only for the refused ones."""
        self._error_if = body_expression(config, "item_error_if")
        self._retry_if = body_expression(config, "item_retry_if")
        self._field = config.optional_text("items_field")
        self._item_key = config.optional_expression("item_key")
        self._result_key = body_expression(
            config, "result_key" if config.has("result_key") else "item_key"
        )
        self._index = body_expression(config, "result_index")
        if (results is None) != (self._error_if is None):
            raise InvalidConfig("item_error_if: must be set together with `item_results`")
        if self._result_key and not self._item_key:
            raise InvalidConfig("result_key: requires `item_key`")
        if self._index and self._item_key:
            raise InvalidConfig("result_index: cannot be combined with `item_key`")
        if errors and not (self._index or self._item_key):
            raise InvalidConfig(
                "item_errors: requires `item_key` or `result_index`, to find each error's item"
            )

    def prepare(self, document: Document, context: StepContext) -> dict[str, Any]:
        """Return what `reply` needs to know about the document, or raise a data error."""
        items, envelope = document.value, {}
        if self._field:
            envelope = dict(items) if isinstance(items, dict) else {}
            items = envelope.pop(self._field, None)
        if not isinstance(items, list):
            subject = f"the field {self._field}" if self._field else "the document"
            raise data_error(
                f"{self._listed.field}: {subject} must be the list of items; put a `combine` step "
                "before this one, or name the list in `items_field`"
            )
        keys = []
        if key := self._item_key:
            keys = [key.as_text(key.of(item, document.properties, context.names)) for item in items]
        if len(set(keys)) < len(keys):
            raise data_error(
                "item_key: two items have the same key, so their results could be confused; "
                "remove the duplicate, or choose a unique key"
            )
        return {"items": items, "keys": keys, "envelope": envelope}

    def reply(
        self, batch: dict[str, Any], body: Any, detail: str, redact: Callable[[bytes], bytes]
    ) -> BulkReply:
        """Return the outcome of each item. Raises `StepError` if the body does not show it."""
        results = self._by_position(batch, body)
        accepted, failed, throttled = [], [], []
        for position, item in enumerate(batch["items"]):
            result = results.get(position)
            if evaluate(self._error_if, result) if self._error_if else position in results:
                # The dead letter is a batch of one, so that the same step can send it again.
                alone = batch["envelope"] | {self._field: [item]} if self._field else [item]
                reason = redact(summarize(result).encode()).decode()
                message = f"{detail}, but this item was refused: {reason}"
                failed.append(FailedRecord(position, alone, ITEM_REFUSED, message))
                throttled += [position] if self._is_throttled(result) else []
            else:
                accepted.append({"item": item, "result": result})
        return BulkReply(
            (accepted,),
            f"{detail}: {len(accepted)} items accepted, {len(failed)} refused",
            failed_records=tuple(failed),
            receipt=Receipt(len(batch["items"]), len(accepted)),
            throttled=tuple(throttled),
            retry_after_ms=max((_requested_delay_ms(results[at]) for at in throttled), default=0),
        )

    def are_in_order(self, batch: dict[str, Any], entries: list[Any]) -> bool:
        """Return whether a list of a request's body is known to hold the items in their order."""
        # Without a key, results are matched by position, which already relies on that order.
        if (key := self._result_key) is None or entries == batch["items"]:
            return True
        try:
            return bool([key.as_text(evaluate(key, one)) for one in entries] == batch["keys"])
        except StepError:
            return False

    def _is_throttled(self, result: Any) -> bool:
        if self._retry_if is not None:
            return bool(evaluate(self._retry_if, result))
        return isinstance(result, dict) and result.get("status") == HTTPStatus.TOO_MANY_REQUESTS

    def _by_position(self, batch: dict[str, Any], body: Any) -> dict[int, Any]:
        name, count = self._listed.field, len(batch["items"])
        listed = evaluate(self._listed, body) if isinstance(body, dict | list) else None
        if listed is None:
            raise data_error(f"{name}: the response has no such list, or is not JSON")
        results = listed if isinstance(listed, list) else [listed]  # JSONata unwraps a single one.
        positions: list[Any] = list(range(len(results)))
        if key := self._result_key:
            known = {text: position for position, text in enumerate(batch["keys"])}
            positions = [known.get(key.as_text(evaluate(key, one))) for one in results]
        elif self._index:
            positions = [evaluate(self._index, one) for one in results]
        if self._error_if and len(results) != count:
            raise data_error(f"{name}: found {len(results)} results for {count} items")
        if not all(type(position) is int and 0 <= position < count for position in positions):
            raise data_error(f"{name}: a result names no item of the request")
        if self._error_if and len(set(positions)) != count:
            raise data_error(f"{name}: two results name the same item")
        return dict(zip(positions, results, strict=True))


def _requested_delay_ms(result: Any) -> int:
    """Return the `Retry-After` of a result that has its own `headers`, as Microsoft Graph's do."""
    headers = result.get("headers") if isinstance(result, dict) else None
    if not isinstance(headers, dict):
        return 0
    return retry_after_ms({name.lower(): str(value) for name, value in headers.items()})


def unconfirmed(reply: Reply, request: Request, advice: str) -> Reply:
    """Return the reply to a write whose status 207 the step does not examine."""
    warning = f"; warning: status 207 means that some items may have been refused; {advice}"
    receipt = Receipt(count_items(request.body.get("content")), 0)
    return replace(reply, detail=reply.detail + warning, receipt=receipt)

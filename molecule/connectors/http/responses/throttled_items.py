"""Send the items of a bulk request again that its response has throttled.

All requests of a `once` step share one intent, so the waiting happens within the call.

Invariant: an item is sent again only if its last result says that it had no effect. Once any item
has been accepted, no error is raised, because the engine would then send the whole request again.
"""

import asyncio
import json
from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Any, Final

import orjson

from molecule.component.contract import CallContext, FailedRecord, Receipt, Reply, Request
from molecule.component.http.paging import page_key
from molecule.connector_base.http.responses.item_results import BulkReply, ItemResults
from molecule.model.effect import PARTIAL_CODES, ErrorClass
from molecule.model.errors import StepError

_FIRST_DELAY_S: Final = 1.0
_DELAY_S_MAX: Final = 30.0
_STALLED_S_MAX: Final = 300.0
"""How long the call waits without any item being settled."""
_RESTART_S: Final = 1.0

Send = Callable[[Request, CallContext], Awaitable[BulkReply]]


async def settle(items: ItemResults, send: Send, request: Request, call: CallContext) -> Reply:
    """Send a bulk request, and then its throttled items until they are settled or time is up."""
    first = reply = await send(request, call)
    count = len(request.body["batch"]["items"])
    if not first.throttled:
        return first
    if len(first.throttled) == count:
        raise StepError(
            f"{request.target}: the service has throttled every item",
            error_class=ErrorClass.TRANSIENT_DEFINITE,
            error_code="http_429",
            retry_after_ms=first.retry_after_ms,
        )
    accepted: dict[int, Any] = {}
    failed: dict[int, FailedRecord] = {}
    pending = _record(first, list(range(count)), accepted, failed)
    loop = asyncio.get_running_loop()
    # A fixed timeout must leave the last request the time to end.
    until_s = call.deadline - call.timeout_s / 2 if call.rolling_timeouts is None else float("inf")
    settled_at_s, backoff_s, asked_ms, page = loop.time(), _FIRST_DELAY_S, first.retry_after_ms, 0
    while pending and (remainder := _with_only(items, request, pending)):
        delay_s, page = asked_ms / 1_000 or backoff_s, page + 1
        if loop.time() + delay_s > min(until_s, settled_at_s + _STALLED_S_MAX):
            break
        await _wait(delay_s, call)
        backoff_s = min(2 * backoff_s, _DELAY_S_MAX)
        try:
            reply = await send(remainder, replace(call, effect_key=page_key(call.effect_key, page)))
        except StepError as error:
            failed |= {at: _after_error(failed[at], error, call) for at in pending}
            if error.error_class is not ErrorClass.TRANSIENT_DEFINITE:
                break
            asked_ms = int(str(error.facts.get("retry_after_ms") or 0))
            continue
        if len(reply.throttled) < len(pending):
            settled_at_s, backoff_s = loop.time(), _FIRST_DELAY_S
        pending, asked_ms = _record(reply, pending, accepted, failed), reply.retry_after_ms
    return Reply(
        ([accepted[at] for at in sorted(accepted)],),
        f"{request.target}: {len(accepted)} items accepted, {len(failed)} refused; "
        f"{len(first.throttled)} were throttled at first",
        failed_records=tuple(failed[at] for at in sorted(failed)),
        receipt=Receipt(count, len(accepted)),
        may_quote_secrets=first.may_quote_secrets or reply.may_quote_secrets,
    )


def _record(
    reply: BulkReply, sent: list[int], accepted: dict[int, Any], failed: dict[int, FailedRecord]
) -> list[int]:
    """Store the outcomes under the items' first positions, and return those that were throttled."""
    refused = {one.position: one for one in reply.failed_records}
    outputs = iter(reply.values[0])
    for at, position in enumerate(sent):
        if at in refused:
            failed[position] = replace(refused[at], position=position)
        else:
            accepted[position] = next(outputs)
            failed.pop(position, None)
    return [sent[at] for at in reply.throttled]


def _after_error(record: FailedRecord, error: StepError, call: CallContext) -> FailedRecord:
    """Return the failure of a throttled item whose next request has failed as a whole."""
    message = f"the item was throttled, and sending it again failed: {error.message}"
    is_refused = error.error_class in (ErrorClass.TRANSIENT_DEFINITE, ErrorClass.PERMANENT)
    if not call.is_once or (is_refused and error.error_code not in PARTIAL_CODES):
        return replace(record, message=message)
    # A repair does not send a dead letter with this code by itself.
    return replace(record, code="partly_applied", message=f"{message}; it may have been accepted")


async def _wait(delay_s: float, call: CallContext) -> None:
    """Sleep, without letting the call's default timeout count the time as a lack of progress."""
    loop = asyncio.get_running_loop()
    until_s = loop.time() + delay_s
    while (left_s := until_s - loop.time()) > 0:
        if call.rolling_timeouts is not None:
            call.rolling_timeouts.restart()
        await asyncio.sleep(min(left_s, _RESTART_S))


def _with_only(items: ItemResults, request: Request, positions: list[int]) -> Request | None:
    """Return the request for some of its items, or None if its body does not show them."""
    batch, content = request.body["batch"], request.body["content"]
    try:
        body = orjson.loads(content)
    except orjson.JSONDecodeError:
        return None
    fields = body.items() if isinstance(body, dict) else [(None, body)]
    lists = [
        (name, value)
        for name, value in fields
        if isinstance(value, list) and len(value) == len(batch["items"])
    ]
    if len(lists) != 1 or not items.are_in_order(batch, lists[0][1]):
        return None
    # Numbers keep their digits, because they are never converted.
    exact = json.loads(content, parse_float=orjson.Fragment, parse_int=orjson.Fragment)
    name = lists[0][0]
    kept = [(exact if name is None else exact[name])[at] for at in positions]
    subset = {key: [batch[key][at] for at in positions] for key in ("items", "keys") if batch[key]}
    content = orjson.dumps(kept if name is None else exact | {name: kept})
    return replace(request, body=request.body | {"content": content, "batch": batch | subset})

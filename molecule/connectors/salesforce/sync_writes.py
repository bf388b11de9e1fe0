"""The writes of a sync to Salesforce.

Creates and deletions use sObject Collections. Updates use the smaller composite request, because
only its subrequests can each have a condition.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from email.utils import formatdate
from functools import partial
from http import HTTPStatus
from typing import Any, NamedTuple, cast

from molecule.connectors.salesforce.client import (
    MAINTENANCE,
    Salesforce,
    describe_errors,
    in_maintenance,
)
from molecule.connectors.salesforce.composite import WRITES_MAX
from molecule.connectors.salesforce.records import collection_body, update_headers
from molecule.sdk import CallContext, ErrorClass, StepError, encode_value, refused
from molecule.sdk.http import unexpected_response
from molecule.sdk.sync import (
    SendRequest,
    Stale,
    SyncRecord,
    SyncWrite,
    WriteKind,
    WriteResult,
    Written,
    milliseconds,
)


class Destination(NamedTuple):
    """The object that is written, and the headers that the side's settings ask for."""

    name: str
    headers: Mapping[str, str]


async def write(
    send: SendRequest, object_: Destination, writes: Sequence[SyncWrite]
) -> list[WriteResult]:
    """Apply writes of one kind, and return the result of each."""
    results: dict[int, WriteResult] = {}

    async def request(
        perform: Callable[..., Awaitable[list[WriteResult]]], positions: Sequence[int]
    ) -> None:
        try:
            outcomes = await send(
                partial(perform, object_, [writes[one] for one in positions]), is_write=True
            )
        except StepError as error:
            outcomes = [error] * len(positions)
        if len(outcomes) != len(positions):
            outcomes = [unexpected_response()] * len(positions)
        results.update(zip(positions, outcomes, strict=True))

    positions = range(len(writes))
    if writes[0].kind is WriteKind.UPDATE:
        # A composite request would expand `@{` as a reference.
        for position in positions:
            if b"@{" in encode_value(dict(writes[position].values)):
                await request(_update_one, [position])
        others = [one for one in positions if one not in results]
        for start in range(0, len(others), WRITES_MAX):
            await request(_update, others[start : start + WRITES_MAX])
    else:
        await request(_create_or_delete, positions)
    return [results[one] for one in positions]


async def _create_or_delete(
    object_: Destination, writes: list[SyncWrite], client: Salesforce, call: CallContext
) -> list[WriteResult]:
    path = f"{client.root}/composite/sobjects"
    if writes[0].kind is WriteKind.CREATE:
        body = collection_body(object_.name, [dict(one.values) for one in writes])
        response = await client.request("POST", path, call, body, object_.headers)
    else:
        ids = ",".join(str(one.current.id) for one in writes if one.current)
        response = await client.request("DELETE", f"{path}?ids={ids}&allOrNone=false", call)
    return [
        Written(one.get("id")) if one["success"] else _rejection(one.get("errors") or [])
        for one in await response.json(list)
    ]


async def _update(
    object_: Destination, writes: list[SyncWrite], client: Salesforce, call: CallContext
) -> list[WriteResult]:
    subrequests = [
        _subrequest(client, object_, one) | {"referenceId": f"r{position}"}
        for position, one in enumerate(writes)
    ]
    body = {"allOrNone": False, "compositeRequest": subrequests}
    response = await client.request("POST", f"{client.root}/composite", call, body)
    return list(map(_update_result, (await response.json()).get("compositeResponse", [])))


async def _update_one(
    object_: Destination, writes: list[SyncWrite], client: Salesforce, call: CallContext
) -> list[WriteResult]:
    request = _subrequest(client, object_, writes[0])
    try:
        response = await client.request(
            "PATCH", request["url"], call, request["body"], request["httpHeaders"]
        )
    except StepError as error:
        if error.facts.get("status") == HTTPStatus.PRECONDITION_FAILED:
            return [Stale()]
        raise
    return [Written() if response.status == HTTPStatus.NO_CONTENT else unexpected_response()]


def _subrequest(client: Salesforce, object_: Destination, update: SyncWrite) -> dict[str, Any]:
    current = cast("SyncRecord", update.current)
    since = formatdate((milliseconds(current.version) or 0) // 1000, usegmt=True)
    default = update_headers(client)
    headers = client.subrequest_headers(default, object_.headers, {"If-Unmodified-Since": since})
    return {
        "method": "PATCH",
        "url": f"{client.root}/sobjects/{object_.name}/{current.id}",
        "httpHeaders": headers,
        "body": dict(update.values),
    }


def _update_result(outcome: dict[str, Any]) -> WriteResult:
    status, body = outcome["httpStatusCode"], outcome.get("body") or {}
    errors = body if isinstance(body, list) else body.get("errors") or []
    if status == HTTPStatus.PRECONDITION_FAILED:
        return Stale()
    if status >= HTTPStatus.INTERNAL_SERVER_ERROR:
        return _rejection(errors, ErrorClass.TRANSIENT_UNKNOWN)
    return Written() if status in range(200, 300) and not errors else _rejection(errors)


def _rejection(errors: list[Any], error_class: ErrorClass = ErrorClass.DATA) -> StepError:
    code, message = describe_errors(errors)
    return in_maintenance(message) if code == MAINTENANCE else refused(message, code, error_class)

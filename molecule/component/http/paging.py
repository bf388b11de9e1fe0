"""Helpers for operations whose result arrives in pages (`Reply.next_request`)."""

from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Any

from molecule.component.contract import (
    CallContext,
    FailedRecord,
    Operation,
    Receipt,
    Reply,
    Request,
)
from molecule.model.naming.ids import EffectKey


def page_key(key: EffectKey, page: int) -> EffectKey:
    """Return the effect key of the zero-based `page`.

    Pages need distinct keys, because a target repeats its response to a key that it has seen.
    """
    return EffectKey(f"{key}.page{page + 1}") if page else key


def page_suffix(key: EffectKey) -> str:
    """Return the ending that `page_key` has added to a key, if any."""
    _, found, number = key.rpartition(".page")
    return found + number if found and number.isdecimal() else ""


async def perform_all(
    operation: Operation,
    client: Any,
    request: Request,
    call: CallContext,
    sleep: Callable[[float], Awaitable[None]],
) -> Reply:
    """Perform a request and those for its further pages within one call, and join the values.

    `sleep` waits for a number of seconds, if a reply asks for a delay before the next page.
    """
    reply = await operation.perform(client, request, call)
    values: list[Any] = []
    failed: list[FailedRecord] = []
    receipts: list[Receipt] = []
    page = 0
    while isinstance(reply, Reply) and reply.next_request is not None:
        values += reply.values
        failed += reply.failed_records
        receipts.append(_receipt_of(reply))
        page += 1
        if reply.next_delay_ms:
            await sleep(reply.next_delay_ms / 1000)
        page_call = replace(call, effect_key=page_key(call.effect_key, page))
        reply = await operation.perform(client, reply.next_request, page_call)
    if not page:
        return reply
    return replace(
        reply,
        values=(*values, *reply.values),
        failed_records=(*failed, *reply.failed_records),
        receipt=_total([*receipts, reply.receipt]) if reply.receipt else None,
    )


def _receipt_of(page: Reply) -> Receipt:
    return page.receipt or Receipt(len(page.failed_records), 0)


def _total(receipts: list[Receipt]) -> Receipt:
    return Receipt(
        sum(one.sent for one in receipts),
        sum(one.accepted for one in receipts),
        sum(one.skipped for one in receipts),
        sum(one.already_written for one in receipts),
    )

"""List the fields of executions, dead letters, approvals and bulk actions that a hub may see."""

from collections.abc import Mapping
from typing import Any, Final

from molecule.node.hybrid.relay.field_rules import (
    DOCUMENTS,
    ERROR,
    ERROR_CODE,
    KEY,
    NAMES,
    NOTE,
    REASON,
    Disclosure,
    Rule,
    aliased_key,
    content,
    document_id,
    list_of,
    map_of,
    name,
    number,
    only_with,
    page,
    record,
    text,
)

_REQUEST_DETAIL: Final = text("payloads")
_DEATH: Final = record("node worker step cause", "memory_bytes at_ms alone charged", evidence=ERROR)
_EXECUTION: Final = record(
    """id durability state step environment process version origin actor node begins_at
    assume part_of held_for""",
    """priority token attempts accepted_at_ms started_at_ms changed_at_ms deadline_at_ms
    expires_at_ms ended_at_ms parts_begun input_size_bytes sequence position_size_bytes steps
    dead_letters documents_failed crashes runs_alone held_until_ms wait_until_ms blocked_by_key
    caught_errors""",
    reason=REASON,
    error=ERROR,
    error_code=ERROR_CODE,
    traceparent=KEY,
    idempotency_key=KEY,
    concurrency_key=KEY,
    track=map_of(KEY),
    group=aliased_key,
    last_death=_DEATH,
    doubts=list_of(
        record(
            "step resolution",
            "verifiable token sent_after_ms deadline_at_ms answer_not_before_ms",
            effect_key=aliased_key,
            document=document_id,
            target=_REQUEST_DETAIL,
            request_digest=_REQUEST_DETAIL,
        )
    ),
    sent_to=list_of(record("host", "port requests sent_bytes")),
    awaited=list_of(record("signal callback", correlation=KEY)),
    approvals=NAMES,
    waits_for=NAMES,
)


def execution(value: Any, disclosure: Disclosure) -> Any:
    """Copy an execution."""
    return _copy_with_reason(_EXECUTION, value, disclosure)


def _copy_with_reason(rule: Rule, value: Any, disclosure: Disclosure) -> Any:
    """Apply a rule, but treat a `reason` that only repeats the error code as that code."""
    code = value.get("error_code") if isinstance(value, Mapping) else None
    if not code or value.get("reason") != code:
        return rule(value, disclosure)
    shared = rule({**value, "reason": ""}, disclosure)
    return {**shared, "reason": shared["error_code"]}


def _effects(value: Any, disclosure: Disclosure) -> Any:
    """Copy `effects`, which is a count in some events and a list of effect keys in others."""
    return (list_of(aliased_key) if isinstance(value, list) else number)(value, disclosure)


_FACTS: Final = record(
    """actor by hint older_than step type class how answer node worker cause state execution process
    connection signal approval choice word assume breach postmortem lever phase missing resolution
    slowest_step""",
    """started_at_ms duration_us documents_in documents_out documents retries sequence until_ms
    at_ms after_ms status said_token token attempt rows charged memory_bytes alone crashes epoch
    silent_for_ms verifiable sent_after_ms failures retry_at_ms dead_letters before higher held
    parts place waiting let_through at_once under_way per_ms booked_ms expected_at_ms opened_at_ms
    open_until_ms since_index queued_ms running_ms waiting_ms parked_ms total_ms steps_ms tries
    caught_errors rows_read rows_written""",
    part=lambda value, disclosure: name(value, disclosure) or number(value, disclosure),
    limit=lambda value, disclosure: name(value, disclosure) or number(value, disclosure),
    reason=REASON,
    error=ERROR,
    error_code=ERROR_CODE,
    evidence=ERROR,
    detail=text("logs", "business_keys"),  # Such as the name of a file that a step wrote.
    comment=NOTE,
    concurrency_key=KEY,
    effect=aliased_key,
    effect_key=aliased_key,
    effects=_effects,
    document=document_id,
    target=_REQUEST_DETAIL,
    signals=NAMES,
    not_chosen=list_of(record("node reason")),
    death=_DEATH,
)


def facts(value: Any, disclosure: Disclosure) -> Any:
    """Copy the facts of a timeline event or of an answer of `why`."""
    if not isinstance(value, Mapping) or value.get("type") != "log" or "detail" not in value:
        return _copy_with_reason(_FACTS, value, disclosure)
    others = _FACTS({**value, "detail": ""}, disclosure)
    return {**others, "detail": NOTE(value["detail"], disclosure)}


TIMELINE: Final = page(record("kind node", "index number at_ms token attempt", facts=facts))
STEPS: Final = record(
    "execution state",
    "truncated purged",
    items=list_of(
        record(
            "step type state",
            "runs documents_in documents_out failures retries started_at_ms duration_us",
            attempts=list_of(number),
            nodes=NAMES,
            error_code=ERROR_CODE,
            error=ERROR,
        )
    ),
    attempts=list_of(record("node outcome", "attempt started_at_ms ended_at_ms", reason=REASON)),
)
PROGRESS: Final = record(
    "execution state",
    progress=record(
        "step", "read written rejected done total total_is_estimate rows_per_second time_left_ms"
    ),
)
DOCUMENT_SAMPLE: Final = record("execution step state hint", "total truncated", documents=DOCUMENTS)
IN_DOUBT_REQUEST: Final = record("outcome", sent=content)
FAILURES: Final = page(
    record(
        "environment process step execution",
        "count first_at_ms last_at_ms",
        error_code=ERROR_CODE,
        error=ERROR,
        selection=record(
            "environment process state step since until superseded", error_code=ERROR_CODE
        ),
    ),
    "causes failed",
)
_OUTCOMES: Final = "completed failed cancelled"
ACTIVITY: Final = record(
    numbers=f"bucket_ms {_OUTCOMES}",
    buckets=list_of(record(numbers=f"start_at_ms {_OUTCOMES}")),
    processes=list_of(record("environment process", _OUTCOMES)),
)
DEAD_LETTER: Final = record(
    "id process environment execution step stood_at error_class state redriven_as settled_by",
    "at_ms settled_at_ms",
    document=document_id,
    error_code=ERROR_CODE,
    error=ERROR,
    reason=NOTE,
    documents=DOCUMENTS,
    edited_documents=DOCUMENTS,
    plan=record("version begins_at", refused=ERROR),
)
APPROVAL: Final = record(
    "id execution environment process step on_timeout",
    "asked_at_ms wait_until_ms",
    show=only_with("payloads", map_of(content), dict),
    choices=NAMES,
    not_from=NAMES,
    decision=record("choice by", "decided_at_ms"),
    **{"from": NAMES},
)
BULK_ACTION: Final = record(
    "id action state actor stopped_by",
    "items matching done refused open begun_at_ms ended_at_ms",
    filter=text("business_keys", "error_messages"),
    reason=NOTE,
    refusals=map_of(number),
    kinds=list_of(record("process environment state step", "count", error_code=ERROR_CODE)),
    samples=list_of(
        record(
            "id process environment state step",
            error_code=ERROR_CODE,
            error=ERROR,
            reason=REASON,
            track=map_of(KEY),
        )
    ),
    effects=NAMES,
)
BULK_ITEMS: Final = page(record("item outcome execution", detail=ERROR))

"""The responses about a process with a `sync` step."""

from typing import Any, Literal, NotRequired, TypedDict

from molecule.model.responses.fanout import Combined, FromSite
from molecule.model.responses.sensitivity import (
    BusinessKey,
    ErrorText,
    Metadata,
    Payload,
    SyncFieldName,
)
from molecule.model.sync.answers import Answer


class SyncTypeShape(TypedDict):
    """One record type. `counts` is by state, and `paused` means that writes await approval."""

    record: Metadata[str]
    counts: Metadata[dict[str, int]]
    paused: Metadata[bool]
    waits_long: NotRequired[Metadata[bool]]
    """Whether a record has been `waiting` for more than 30 minutes."""
    polled_at_ms: Metadata[int]
    compared_at_ms: Metadata[int]
    differences: Metadata[int]
    error: ErrorText[str]
    history_from_ms: NotRequired[Metadata[int]]
    """The time of the oldest write that can be undone, or 0."""
    history_is_cut: NotRequired[Metadata[bool]]
    """Whether the history's size limit has removed entries before `keep_history` ended."""


class SyncShape(FromSite):
    """A sync. `trigger_state` is empty if its process starts only on request."""

    environment: Metadata[str]
    process: Metadata[str]
    trigger_state: Metadata[str]
    process_paused: Metadata[bool]
    connections: NotRequired[Metadata[list[str]]]
    """The names of the source's and the target's connection, from the first run on."""
    records: list[SyncTypeShape]


class SyncListPage(Combined):
    """A page of syncs."""

    items: list[SyncShape]
    next: Metadata[str | None]


class SyncPair(TypedDict):
    """Both copies of a record. Values have the target's field names, and long ones are cut."""

    source_id: BusinessKey[str | None]
    target_id: BusinessKey[str | None]
    source: Payload[dict[str, Any] | None]
    target: Payload[dict[str, Any] | None]
    fields: list[SyncFieldName[str]]
    hints: NotRequired[Payload[dict[str, str] | None]]
    """By field, a difference that is easily overlooked, such as a trailing space."""
    message: ErrorText[str]


class SyncLostValue(TypedDict):
    """A value of `side` that the sync has overwritten."""

    field: SyncFieldName[str]
    side: Metadata[Literal["source", "target"]]
    value: Payload[Any]
    at_ms: Metadata[int]


class SyncCandidate(TypedDict):
    """A record of the other side that may be the same."""

    id: BusinessKey[str]
    values: Payload[dict[str, Any] | None]
    hints: NotRequired[Payload[dict[str, str] | None]]


class SyncRecordShape(SyncPair):
    """A record as the last attempt saw it. `answers` starts with the most usual one."""

    record: Metadata[str]
    state: Metadata[str]
    lost: list[SyncLostValue]
    candidates: list[SyncCandidate]
    answers: Metadata[list[Answer]]
    attempts: Metadata[int]
    retry_at_ms: Metadata[int]
    is_unmatched: NotRequired[Metadata[bool]]
    """Whether the record is `ignored` only because an update-only sync finds no counterpart."""


class SyncRecordPage(TypedDict):
    """A page of records."""

    items: list[SyncRecordShape]
    next: Metadata[str | None]
    connections: NotRequired[Metadata[list[str]]]
    """The names of the source's and the target's connection."""


class SyncExample(SyncPair):
    """A difference. `action` is the write that it needs, or the state that it would get."""

    action: Metadata[str]


class SyncWrites(TypedDict):
    """The writes that one side would receive. `fields` counts the updates of each field."""

    creates: Metadata[int]
    updates: Metadata[int]
    deletes: Metadata[int]
    fields: Metadata[dict[str, int]]


class SyncReport(TypedDict):
    """The plan or comparison of one record type. `overwrites` counts both sides' updates.

    `accepted` counts a comparison's harmless, declared or answered differences, which are not among
    the `differences`.
    """

    record: Metadata[str]
    summary: Metadata[str]
    matched: Metadata[int]
    differences: Metadata[int]
    overwrites: Metadata[int]
    left_alone: Metadata[int]
    source: SyncWrites
    target: SyncWrites
    states: Metadata[dict[str, int]]
    examples: list[SyncExample]
    connections: NotRequired[Metadata[list[str]]]
    """The names of the source's and the target's connection."""
    accepted: Metadata[int]
    accepted_examples: list[SyncExample]


class SyncHistoryEntry(TypedDict):
    """One write to `side`. The values are whole, and have that side's field names.

    `keys` has the match values. A deletion's `before` is the whole record. `is_certain` is false
    if the write may not have taken effect. An erased entry has neither IDs nor values.
    The kind `keep` is no write: its `before` is a child just before the deletion of its parent.
    """

    record: Metadata[str]
    execution: Metadata[str]
    at_ms: Metadata[int]
    side: Metadata[Literal["source", "target"]]
    kind: Metadata[Literal["create", "update", "mark", "delete", "keep"]]
    source_id: BusinessKey[str | None]
    target_id: BusinessKey[str | None]
    keys: Payload[dict[str, Any] | None]
    before: Payload[dict[str, Any] | None]
    after: Payload[dict[str, Any] | None]
    is_undo: Metadata[bool]
    is_certain: Metadata[bool]
    is_erased: Metadata[bool]


class SyncHistoryPage(TypedDict):
    """A page of writes, newest first."""

    items: list[SyncHistoryEntry]
    next: Metadata[str | None]


class SyncUndoItem(TypedDict):
    """What an undo does with one record of `side`. Long values are cut."""

    action: Metadata[Literal["restore", "recreate", "leave", "created"]]
    side: Metadata[Literal["source", "target"]]
    source_id: BusinessKey[str | None]
    target_id: BusinessKey[str | None]
    current: Payload[dict[str, Any] | None]
    former: Payload[dict[str, Any] | None]
    message: ErrorText[str]


class SyncUndoReport(TypedDict):
    """The plan or result of an undo for one record type. The numbers count records.

    `left` have later edits or cannot be restored, `unchanged` already have their former values,
    and `created` are never deleted. `items` has the first 200 of each action. Pass a plan's
    `until_ms` to the undo, so that it covers the same writes.
    """

    record: Metadata[str]
    summary: Metadata[str]
    restored: Metadata[int]
    recreated: Metadata[int]
    unchanged: Metadata[int]
    left: Metadata[int]
    created: Metadata[int]
    until_ms: Metadata[int]
    warning: Metadata[str]
    items: list[SyncUndoItem]


class SyncAnswers(TypedDict):
    """The result of an answer. `reason` says why it was not applied to the first skipped record."""

    record: Metadata[str]
    answered: Metadata[int]
    skipped: Metadata[int]
    reason: ErrorText[str]


class SyncRunShape(TypedDict):
    """The execution of an action. It has succeeded if it has finished without an `error`."""

    execution: Metadata[str]
    state: Metadata[str]
    finished: Metadata[bool]
    error: ErrorText[str]
    reports: list[SyncReport]
    answers: NotRequired[list[SyncAnswers]]
    undo: NotRequired[list[SyncUndoReport]]


class SyncPruned(TypedDict):
    """The number of unused links, by record type."""

    records: Metadata[dict[str, int]]

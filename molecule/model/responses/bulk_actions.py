"""The responses about bulk actions and the change history."""

from typing import NotRequired, TypedDict

from molecule.model.responses.fanout import AppliedAtSites, Combined, FromSite
from molecule.model.responses.sensitivity import (
    BusinessKey,
    ErrorCode,
    ErrorText,
    Metadata,
    Note,
    ReasonOrNote,
    SearchFilter,
)


class BulkKind(FromSite):
    """The number of selected items that share a process, state, step and error code."""

    process: Metadata[str]
    environment: Metadata[str]
    state: Metadata[str]
    step: Metadata[str]
    error_code: ErrorCode[str]
    count: Metadata[int]


class BulkSample(FromSite):
    """One of the items that a bulk action would change."""

    id: Metadata[str]
    process: Metadata[str | None]
    environment: Metadata[str | None]
    state: Metadata[str | None]
    step: Metadata[str | None]
    error_code: ErrorCode[str | None]
    error: ErrorText[str | None]
    reason: ReasonOrNote[str | None]
    record: NotRequired[BusinessKey[str]]
    track: BusinessKey[dict[str, str] | None]


class NamedItem(FromSite):
    """An execution or a dead letter that a plan mentions, with its business key if known."""

    id: Metadata[str]
    record: BusinessKey[str]


class BulkShape(FromSite, Combined, AppliedAtSites):
    """A bulk action, or its preview if `plan` was set.

    A preview has only `action`, `items`, `matching`, `is_partial` (more may match), `kinds`,
    `samples`, `effects` (the possible consequences), `mentioned` (the items in `effects`),
    `skippable` (the steps that the option `skip` accepts) and `refused` (the items known to be
    rejected). In a started action, `state` is `running`, `done` or `stopped`, and each item is
    `done`, `refused` or still `open`.

    For a retry, a redrive or a repair, `done` means only that an item was started. `results` counts
    these by their `result`, or as `purged`, or as `unchecked` until a later request.
    """

    action: Metadata[str]
    items: Metadata[int]
    matching: NotRequired[Metadata[int]]
    is_partial: NotRequired[Metadata[bool]]
    kinds: NotRequired[list[BulkKind]]
    effects: NotRequired[Metadata[list[str]]]
    mentioned: NotRequired[list[NamedItem]]
    skippable: NotRequired[Metadata[list[str]]]
    id: NotRequired[Metadata[str]]
    state: NotRequired[Metadata[str]]
    filter: NotRequired[SearchFilter[str]]
    done: NotRequired[Metadata[int]]
    refused: NotRequired[Metadata[int]]
    open: NotRequired[Metadata[int]]
    actor: NotRequired[Metadata[str]]
    reason: NotRequired[Note[str]]
    begun_at_ms: NotRequired[Metadata[int]]
    stopped_by: NotRequired[Metadata[str]]
    samples: NotRequired[list[BulkSample]]
    refusals: NotRequired[Metadata[dict[str, int]]]
    results: NotRequired[Metadata[dict[str, int]]]
    ended_at_ms: NotRequired[Metadata[int]]


class BulkPage(Combined):
    """One page of retained bulk actions, newest first."""

    items: list[BulkShape]
    next: Metadata[str | None]


class BulkItem(FromSite):
    """One item of a bulk action. `outcome` is `done`, `open` or the code of its rejection.

    For a retry, a redrive or a repair, `done` means only that the item was accepted. Its `result`
    is then `arrived`, `failed_again`, `error_caught`, `closed`, `running` or `waiting`.
    """

    item: Metadata[str]
    outcome: Metadata[str]
    result: NotRequired[Metadata[str]]
    execution: Metadata[str]
    detail: ErrorText[str]
    record: NotRequired[BusinessKey[str]]


class BulkItemPage(Combined):
    """One page of a bulk action's items, in processing order."""

    items: list[BulkItem]
    next: Metadata[str | None]


class ChangeShape(TypedDict):
    """A change history entry: who changed what, when and why. `times` counts its repeats."""

    id: Metadata[str]
    at_ms: Metadata[int]
    last_at_ms: Metadata[int]
    times: Metadata[int]
    kind: Metadata[str]
    subject: Metadata[str]
    text: SearchFilter[str]
    actor: Metadata[str]
    reason: Note[str]


class ChangePage(TypedDict):
    """One page of changes, newest first. Changes before `complete_since_ms` may be missing."""

    items: list[ChangeShape]
    next: Metadata[str | None]
    complete_since_ms: Metadata[int]

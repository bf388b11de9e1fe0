"""The responses about environments."""

from typing import NotRequired, TypedDict

from molecule.model.responses.fanout import MayMissSites
from molecule.model.responses.sensitivity import (
    Metadata,
)


class UsageShape(TypedDict):
    """The amounts that quotas limit. Submissions are counted in `rate` only under a rate quota."""

    running: Metadata[int]
    backlog: Metadata[int]
    rate: Metadata[int]
    storage_bytes: Metadata[int]


class EnvironmentShape(MayMissSites):
    """An environment, and when and by whom its settings were last applied.

    `quota`: The limit for each usage; 0 means no limit.
    `rate_per_ms`: The period of the rate quota.
    `promotion_rule`: The conditions for deploying.
    `needs_approval`: Whether the rule makes the caller's changes wait for another user.
    """

    environment: Metadata[str]
    processes: Metadata[int]
    applied_at_ms: Metadata[int]
    applied_by: Metadata[str]
    usage: UsageShape
    quota: UsageShape
    rate_per_ms: Metadata[int]
    promotion_rule: Metadata[list[str]]
    needs_approval: NotRequired[Metadata[bool]]


class EnvironmentPage(MayMissSites):
    """One page of environments, by name."""

    items: list[EnvironmentShape]
    next: Metadata[str | None]

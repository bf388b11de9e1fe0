"""The responses about a cluster's own upgrade, and about a hub's upgrade of its sites."""

from typing import Literal, NotRequired, TypedDict

from molecule.model.responses.sensitivity import Metadata, Note

NodeUpgradeState = Literal[
    "unknown", "downloading", "ready", "installing", "upgraded", "refused", "failed"
]
SiteUpgradeState = Literal[
    "waiting", "offline", "downloading", "installing", "upgraded", "refused", "failed"
]


class NodeVersionShape(TypedDict):
    """A node's software version. `rules` is the newest rules version that it supports."""

    id: Metadata[str]
    software: Metadata[str]
    rules: Metadata[int]
    up: Metadata[bool]
    voter: Metadata[bool]


class PastUpgradeShape(TypedDict):
    """A past change of the rules version. `actor` is empty for the cluster's initial version."""

    rules: Metadata[int]
    at_ms: Metadata[int]
    actor: Metadata[str]
    reason: Note[str]


class UpgradeShape(TypedDict):
    """The upgrade status of the cluster.

    `rules` is the rules version (the version of the replicated state machine's behaviour) in
    effect. `switches_on` lists the features that finalizing enables, and `waits_for` lists what
    blocks finalizing.
    """

    rules: Metadata[int]
    newest_rules: Metadata[int]
    final: Metadata[bool]
    can_finalize: Metadata[bool]
    waits_for: Metadata[list[str]]
    switches_on: Metadata[list[str]]
    nodes: list[NodeVersionShape]
    upgrades: list[PastUpgradeShape]


class FinalShape(TypedDict):
    """The rules version in effect after finalizing. `repeated` is true if it is unchanged.

    `shared` names the places that two environments are both granted.
    """

    rules: Metadata[int]
    repeated: Metadata[bool]
    shared: NotRequired[Metadata[list[str]]]


class UpgradingNode(TypedDict):
    """A node of a site. It is `ready` when it has the bundle and waits for its turn."""

    node: Metadata[str]
    version: Metadata[str]
    state: Metadata[NodeUpgradeState]
    received_bytes: Metadata[int]
    error: Metadata[str]


class UpgradingSite(TypedDict):
    """A site's progress with the bundle."""

    site: Metadata[str]
    stage: Metadata[int]
    state: Metadata[SiteUpgradeState]
    error: Metadata[str]
    nodes: list[UpgradingNode]


class SiteUpgradeShape(TypedDict):
    """A hub's latest upgrade of sites. Stages are numbered from 1."""

    state: Metadata[Literal["none", "rolling_out", "soaking", "halted", "complete"]]
    version: Metadata[str]
    sha256: Metadata[str]
    size_bytes: Metadata[int]
    stage: Metadata[int]
    stages: Metadata[int]
    started_at_ms: Metadata[int]
    halted_by: Metadata[str]
    error: Metadata[str]
    sites: list[UpgradingSite]


class BundleUploadShape(TypedDict):
    """The number of bytes that the hub has, which is the offset of the next part."""

    received_bytes: Metadata[int]

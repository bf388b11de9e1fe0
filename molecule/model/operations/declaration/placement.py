"""Declare where an operation runs: only on the cluster that receives it, or also at a site."""

import enum
from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

from molecule.model.settings.hybrid_settings import Allowed, Shared

REPLY_S: Final = 10.0
"""How long a site may take to reply, in addition to the wait that the caller asked for."""
WORKER_REPLY: Final = None
"""The time limit of an operation that may take as long as `limits.worker_reply_ms_max`."""


class Local(enum.Enum):
    """The reason why a hub never relays an operation."""

    ACCESS = "each cluster has its own users, roles and audit log"
    DEPLOYMENT = "a site receives definitions and credentials through rollouts"
    EDITING = "editing needs neither a site's data nor its network"
    GATEWAY = "it concerns the gateway that receives it"
    GOVERNANCE = "a site controls its own retention, exports, keys, quotas and outbound access"
    LINK = "it manages one cluster's own end of the link"
    MEMBERSHIP = "a site controls which machines hold its data"
    NOT_RELAYED = "no opt-in of a site covers it"


class Reach(enum.Enum):
    """The clusters at which an action takes effect when it follows its environment."""

    ONE = enum.auto()
    """The hub if it runs the environment, or else the only site. With several, the caller picks."""
    EVERY = enum.auto()
    """Every cluster that runs the environment."""
    STANDING = enum.auto()
    """Like `EVERY`. The hub also records it, for the sites that receive the process later."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Relayed:
    """The conditions under which a hub sends an operation to a site."""

    follows_environment: bool
    """Whether a request that names no site also concerns the sites that run its environment."""
    reach: Reach = Reach.ONE
    opt_in: Allowed | None
    """The entry of `site.allow` that the operation needs.

    Invariant: a newly relayed operation has one, so that an upgrade gives a hub no new power.
    """
    alternative: Allowed | None = None
    """Another entry of `site.allow` that is enough."""
    name_needs: Shared | None = None
    """The entry of `site.share` that is needed because the resource's name or cursor is data."""
    within_s: float | None = REPLY_S
    """The time that the hub waits for the reply, or `WORKER_REPLY`."""
    files: Allowed | None = None
    """The entry of `site.allow` with which a request may carry files. None refuses files."""

    def is_allowed_by(self, allowed: Collection[Allowed]) -> bool:
        """Return whether these entries of `site.allow` cover the operation."""
        return self.opt_in is None or self.opt_in in allowed or self.alternative in allowed

    def time_limit_s(self, worker_reply_ms: int) -> float:
        """Return the time that the hub waits for the reply."""
        return worker_reply_ms / 1000 if self.within_s is None else self.within_s


OPERATE: Final = Relayed(follows_environment=True, opt_in="operate")
"""The placement of an operator's request about one environment's work."""
ADMINISTER: Final = Relayed(follows_environment=False, opt_in="administer", within_s=30.0)
"""The placement of a request about a site's nodes, which may wait for another node or a disk."""

MAY_BE_EMPTY: Final = object()
"""Annotates a sensitive argument that needs no entry of `site.share` if it is null or ""."""
IDEMPOTENCY_KEY: Final = object()
"""Annotates a key that a site keeps apart from its own, so that a repeat confirms no guess."""


@dataclass(frozen=True, slots=True)
class NeedsOptIn:
    """Annotates an argument that needs an entry of `site.allow`, in addition to its operation's."""

    opt_in: Allowed
    except_for: tuple[object, ...] = ()
    """The values that need no opt-in."""


DESIGN_AT_SITE: Final = Relayed(follows_environment=True, opt_in="design", within_s=WORKER_REPLY)
"""The placement of an operation that tries deployed definitions against real systems."""
DRAFT_AT_SITE: Final = Relayed(
    follows_environment=True, opt_in="design", within_s=WORKER_REPLY, files="design"
)
"""The placement of an operation that tries undeployed files against real systems."""

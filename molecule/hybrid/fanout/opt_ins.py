"""Find out from the sites' latest reports which of them have not allowed a group of operations."""

from collections.abc import Mapping
from fnmatch import fnmatchcase
from typing import Any, Final

from molecule.hybrid.monitoring.report_store import ReportStore
from molecule.model.hybrid.link_call_types import LinkMessage, LinkMethod


class OptInQuery(LinkMessage):
    """An entry of `site.allow`, and the environment and the sites in question."""

    opt_in: str
    """Empty for an action that needs no entry, such as a pause."""
    environment: str
    sites: tuple[str, ...]


class OptInReply(LinkMessage):
    """The sites that are known to lack the entry."""

    lacking: tuple[str, ...] = ()


READ_OPT_INS: Final = LinkMethod("monitoring.opt_ins", OptInQuery, OptInReply)


async def serve(reports: ReportStore, _voter: str, query: OptInQuery) -> OptInReply:
    """Answer on the leader, which also knows the last report of an offline site."""
    return OptInReply(
        lacking=tuple(
            site
            for site in query.sites
            if (latest := reports.latest(site)) and not _allows(latest.report["policy"], query)
        )
    )


def _allows(policy: Mapping[str, Any], query: OptInQuery) -> bool:
    if not query.opt_in:
        is_included = any(fnmatchcase(query.environment, one) for one in policy["environments"])
        return policy["allow_control"] and is_included
    own = (
        opt_ins
        for pattern, opt_ins in policy["per_environment"].items()
        if fnmatchcase(query.environment, pattern)
    )
    return policy["allow_control"] and any(query.opt_in in one["allow"] for one in (policy, *own))

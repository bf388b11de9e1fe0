"""Validate the grants that name sites, and find a caller's rights at a site."""

import re
from dataclasses import dataclass
from typing import Final

from molecule.access import policy
from molecule.access.grants import Grant
from molecule.access.policy import Actor
from molecule.model.errors import InvalidInput
from molecule.model.naming.site_addresses import LABEL_PART
from molecule.node.access.records.record_store import RecordKind, RecordStore

_LABEL: Final = re.compile(f"{LABEL_PART.pattern}={LABEL_PART.pattern}")


@dataclass(frozen=True, slots=True)
class _Site:
    labels: dict[str, str]


_SITES: Final = RecordKind("site", _Site)
"""The part of `hybrid.records.SITES` that this layer needs. `all` must not cache it."""


def actor_at(records: RecordStore, actor: Actor, site: str) -> Actor:
    """Return the actor with the rights that it has at a site, given the site's present labels."""
    record = records.get(_SITES, site)
    return policy.at_site(actor, site, record.labels if record else {})


def check(records: RecordStore, grant: Grant) -> None:
    """Raise `InvalidInput` unless a new grant's `site` can be enforced."""
    if not grant.site or records.version(_SITES, grant.site):
        return
    terms = grant.site.split(",")
    keys = {term.partition("=")[0] for term in terms}
    if len(keys) < len(terms) or not all(map(_LABEL.fullmatch, terms)):
        raise InvalidInput(
            f"there is no site {grant.site!r}: write one name from `molecule site list`, or labels "
            "that a site must all have, such as region=eu,tier=clinic",
            field="site",
        )

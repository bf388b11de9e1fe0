"""Decide whether a hub accepts a site's `Hello`, and describe each refusal."""

import re

from molecule.hybrid.link.records import AcceptedHello
from molecule.model.errors import (
    IncompatibleRelease,
    LinkRefused,
    SiteCertificateExpired,
    SiteCloned,
    SiteRestored,
    SiteRevoked,
)
from molecule.model.hybrid.link_messages import Hello, Versioned


def check_versions(*, hub: Versioned, site: Versioned) -> None:
    """Raise `IncompatibleRelease` if the two sides are more than one release apart."""
    older, newer = sorted((_release(hub), _release(site)))
    is_adjacent = newer in (older, (older[0], older[1] + 1), (older[0] + 1, 0))
    if not is_adjacent or abs(hub.protocol - site.protocol) > 1:
        is_hub_older = (_release(hub), hub.protocol) < (_release(site), site.protocol)
        raise IncompatibleRelease(
            f"the hub runs {hub.version} (protocol {hub.protocol}) and the site runs "
            f"{site.version} (protocol {site.protocol}), but they may be only one release apart; "
            f"upgrade the {'hub' if is_hub_older else 'site'} on its own servers, and finalize the "
            "upgrade. Its processes keep running until then, and it connects again by itself"
        )


def is_outdated(hello: Hello, accepted: AcceptedHello | None) -> bool:
    """Return whether a `Hello` comes from an earlier state of the site than the hub has seen.

    The same values again mean that a reply was lost. A counter that has skipped ahead means that
    the hub was restored. A refused site never advances its counter, so it cannot catch up.
    """
    if accepted is None:
        return False
    if hello.generation != accepted.generation:
        return True
    is_repeated = (hello.counter, hello.nonce) == (accepted.counter, accepted.nonce)
    return hello.counter <= accepted.counter and not is_repeated


def restored(site: str) -> LinkRefused:
    """Return the refusal of a site whose state is outdated."""
    return SiteRestored(
        f"site {site} was restored from a backup, or is an outdated copy; make sure that no other "
        f"copy runs, then {_enrol_again(site)}"
    )


def cloned(site: str, address: str) -> LinkRefused:
    """Return the refusal of a second copy of a connected site."""
    return SiteCloned(
        f"site {site} is already connected, so the cluster at {address} is a copy of it; stop the "
        f"copy, or run `molecule site disconnect` on it. To replace the original with the copy, "
        f"{_enrol_again(site)}"
    )


def expired(site: str) -> LinkRefused:
    """Return the refusal of a site whose certificate has expired."""
    return SiteCertificateExpired(
        f"the certificate of site {site} expired while it was offline; {_enrol_again(site)}"
    )


def revoked(site: str, *, exists: bool) -> LinkRefused:
    """Return the refusal of a certificate that does not belong to a present enrolment."""
    if exists:
        return SiteRevoked(
            f"this certificate is not from the present enrolment of site {site}; run `molecule "
            f"site disconnect` on the cluster that has it, or {_enrol_again(site)}"
        )
    return SiteRevoked(
        f"the hub has no site {site} any more; run `molecule site disconnect`, or run `molecule "
        f"site add {site}` at the hub and `molecule site connect` at the site"
    )


def _enrol_again(site: str) -> str:
    return (
        f"run `molecule site add {site} --renew` at the hub and `molecule site connect` at the site"
    )


def _release(side: Versioned) -> tuple[int, int]:
    major, minor = re.findall(r"\d+", side.version)[:2]
    return int(major), int(minor)

"""Hold the replies of several clusters to one request, and decide whether an action succeeded."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.model.errors import MoleculeError, NotFound, SitesIncomplete
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.responses.fanout import SiteError, SiteResult

Json = dict[str, Any]

HIDDEN: Final = "*"
"""Stands for the sites whose names the caller may not learn."""
MALFORMED: Final = (AttributeError, LookupError, TypeError, ValueError)
"""The errors that a faulty site's response can cause while it is combined."""
_NAMES_MAX: Final = 20
_CAUSES_MAX: Final = 3
_ERROR_CHARACTERS_MAX: Final = 20_000
"""Shared by all sites, because an error's facts have a size limit on the way to the gateway."""


@dataclass(slots=True)
class Replies:
    """The response or the error of each cluster."""

    views: dict[str, Json] = field(default_factory=dict)
    errors: dict[str, MoleculeError] = field(default_factory=dict)

    def found(self) -> Replies:
        """Return the replies without those of the clusters that lack the resource."""
        errors = {name: one for name, one in self.errors.items() if not isinstance(one, NotFound)}
        return Replies(self.views, errors)

    def require_hub(self) -> None:
        """Raise the hub's own error, which usually means that the request is invalid."""
        if HUB in self.errors:
            raise self.errors[HUB]

    def combine[T](self, combine: Callable[[Mapping[str, Json]], T]) -> T:
        """Return the combined responses. A malformed response becomes an error of its site."""
        try:
            return combine(self.views)
        except MALFORMED:
            own = {HUB: self.views[HUB]} if HUB in self.views else {}
            for site in self.views.keys() - own.keys():
                try:
                    combine({**own, site: self.views[site]})
                except MALFORMED:
                    del self.views[site]
                    self.errors[site] = malformed(site)
            return combine(self.views)

    def omissions(self) -> Json:
        """Return the response fields that name the missing sites and opt-ins."""
        errors = [
            SiteError(site=site, error_code=error.code, error=error.message)
            for site, error in sorted(self.errors.items())
        ]
        lists = (view.get("withheld") for view in self.views.values())
        withheld = {str(kind) for kinds in lists if isinstance(kinds, list) for kind in kinds}
        return {"sites_not_answered": errors} | ({"withheld": sorted(withheld)} if withheld else {})

    def results(self) -> list[SiteResult]:
        """Return the outcome of an action at each cluster."""
        results = [
            SiteResult(site=site, outcome="applied", error_code="", error="") for site in self.views
        ]
        results += (
            SiteResult(
                site=site,
                outcome="not_applied" if error.definite else "unknown",
                error_code=error.code,
                error=error.message[: _ERROR_CHARACTERS_MAX // len(self.errors)],
            )
            for site, error in self.errors.items()
        )
        return sorted(results, key=lambda result: result["site"])

    def require_applied(self, what: str = "the action") -> None:
        """Raise an error that names each cluster's outcome, unless all have applied the action."""
        if not self.errors:
            return
        results, errors = self.results(), list(self.errors.values())
        groups = [
            f"{words} at {name_list(names)}"
            for outcome, words in (
                ("applied", "was applied"),
                ("not_applied", "was not applied"),
                ("unknown", "may have been applied"),
            )
            if (names := [one["site"] for one in results if one["outcome"] == outcome])
        ]
        causes = [f"{site}: {error.message}" for site, error in self.errors.items()][:_CAUSES_MAX]
        message = f"{what} {', and '.join(groups)} ({'; '.join(causes)})"
        if self.views or not (len(errors) == 1 or all(error.definite for error in errors)):
            raise SitesIncomplete(message, site_results=results)
        # No cluster has confirmed a change, so the error keeps the code of its cause.
        MoleculeError.__init__(errors[0], message, **{**errors[0].facts, "site_results": results})
        raise errors[0]


def malformed(site: str) -> MoleculeError:
    """Return the error for a response that does not have its operation's form."""
    return MoleculeError(f"site {site} sent a malformed reply")


def tagged(row: Mapping[str, Any], cluster: str) -> Json:
    """Return a row with the name of its site. The hub's own rows have none."""
    return {**row} if cluster == HUB else {**row, "site": cluster}


def name_list(names: Sequence[str]) -> str:
    """Format the names of clusters for a message."""
    more = f" and {len(names) - _NAMES_MAX} more" if len(names) > _NAMES_MAX else ""
    return ", ".join(names[:_NAMES_MAX]) + more

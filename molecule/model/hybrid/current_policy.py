"""Define what the parts of a node below `molecule.hybrid` may ask of a site's policy."""

from typing import Protocol

from molecule.model.settings.hybrid_settings import Shared, SiteSettings


class CurrentPolicy(Protocol):
    """The policy as it is at the time of each call. `Residency` implements it."""

    @property
    def settings(self) -> SiteSettings:
        """The settings that apply now."""
        ...

    def includes(self, environment: str) -> bool:
        """Return whether the hub may see and deploy to an environment."""
        ...

    def shares(self, kind: Shared, environment: str = "") -> bool:
        """Return whether an environment, or else the whole site, shares a kind of data."""
        ...

    def shares_somewhere(self, kind: Shared) -> bool:
        """Return whether any environment shares a kind of data."""
        ...

"""Define the REST API's models for outbound allow lists and credential bindings."""

from typing import Annotated, Literal

from pydantic import Field

from molecule.model.responses.fanout import UncoveredSites
from molecule.model.schemas.base_models import Body, RolledOut, Shape
from molecule.model.settings.outbound_list import ENTRIES_MAX

Entries = Annotated[list[Annotated[str, Field(max_length=256)]], Field(max_length=ENTRIES_MAX)]


class OutboundBody(Body):
    """Entries of an outbound allow list."""

    hosts: Entries = Field([], description="Names, `*.DOMAIN`, IP addresses and CIDR ranges.")
    ports: Entries = Field([], description="Ports or ranges, as strings. None means every port.")
    file_roots: Entries = Field([], description="Absolute paths of folders and files on nodes.")
    secrets: Entries = Field([], description="Patterns of secret references, such as `env:A_*`.")
    connectors: Entries = Field([], description="Extension connectors, which are not checked.")
    sites: Entries = Field([], description="Sites to which `site.send` may send, or patterns.")


class OutboundShape(OutboundBody):
    """An environment's outbound allow list. Unless it is `restricted` by one, its grants apply."""

    environment: str
    environment_exists: bool
    restricted: bool
    granted: list[str] = Field([], description="What administrators have granted, in words.")
    shared: list[str] = Field(
        [], description="The places that another environment has too. Only for administrators."
    )
    sites_not_covered: list[UncoveredSites] | None = None


class NewGrant(Shape):
    """A place that a deployment grants to its environment."""

    place: str
    shared_with: list[str] = Field(
        [], description="The other environments that have it. Only for administrators."
    )

    def __str__(self) -> str:
        others = f" (also granted to {', '.join(self.shared_with)})" if self.shared_with else ""
        return f"{self.place}{others}"


class BindingShape(Shape, RolledOut):
    """The destinations of a credential. Unless it is `restricted`, its grants apply."""

    environment: str
    credential: str
    is_set: bool | None = Field(description="Null for a secret that is stored outside the cluster.")
    restricted: bool
    destinations: list[str]
    source: Literal["operator", "site", "hub"] | None = Field(
        description="`site` means that a site has bound its own secret to the destinations in use."
    )
    sites_not_covered: list[UncoveredSites] | None = None


class BindingPage(Shape):
    """The credentials and the bound secrets of an environment."""

    items: list[BindingShape]
    next: str | None
    sites_not_covered: list[UncoveredSites] | None = None

"""Define the node settings of a hub and of a site."""

from typing import Annotated, Any, Literal

from pydantic import Field, SerializerFunctionWrapHandler, model_serializer

from molecule.model.settings.hub_address import LinkAddress
from molecule.model.settings.storage_settings import Settings

Shared = Literal["business_keys", "error_messages", "logs", "payloads", "structure"]
Allowed = Literal["operate", "design", "erase", "administer", "upgrade"]
AllowedPerEnvironment = Literal["operate", "design"]


class HubSettings(Settings):
    """The port on which a voter of a hub accepts links from sites."""

    address: LinkAddress = Field(description="The host:port of this node's port for site links.")
    listen: LinkAddress | None = Field(
        None, description="Address to bind instead of `address`, such as 0.0.0.0:7444."
    )
    public: tuple[LinkAddress, ...] = Field(
        (),
        description=(
            "The host:port addresses that sites dial, such as a load balancer's. Default: the "
            "`address` of each voter."
        ),
    )


class EnvironmentOptIns(Settings):
    """The opt-ins that some environments have in addition to those of the whole site."""

    share: tuple[Shared, ...] = Field((), description="Further entries of `site.share`.")
    allow: tuple[AllowedPerEnvironment, ...] = Field(
        (), description="Further entries of `site.allow`: `operate` and `design`."
    )


class SiteSettings(Settings):
    """The limits that a site sets for its hub. The hub cannot change them."""

    share: tuple[Shared, ...] = Field(
        (),
        description=(
            "What the hub may see besides metadata: `business_keys`, `error_messages`, `logs`, "
            "`payloads` and `structure`."
        ),
    )
    allow: tuple[Allowed, ...] = Field(
        (),
        description=(
            "What the hub may do besides deploying, monitoring and repairing: `operate`, `design`, "
            "`erase`, `administer` and `upgrade`."
        ),
    )
    per_environment: dict[str, EnvironmentOptIns] = Field(
        {},
        description="Further `share` and `allow` entries, by an environment's name or pattern.",
    )
    environments: tuple[str, ...] = Field(
        ("*",), description="Patterns of the environments that the hub may see and deploy to."
    )
    allow_control: bool = Field(
        True,
        description=(
            "Whether the hub may relay changes, such as retrying, cancelling and pausing. Reads "
            "and deployments are not affected."
        ),
    )
    send_to: tuple[str, ...] = Field(
        (),
        description=(
            "Names or patterns of the sites to which `site.send` may send documents. `hub` is "
            "the hub. Default: none."
        ),
    )
    pinned_keys: dict[str, Annotated[str, Field(pattern="^[0-9a-f]{64}$")]] = Field(
        {},
        description=(
            "Public keys by site name, from `molecule site keys` at each site. Events for such a "
            "site are encrypted for this key, or else wait."
        ),
    )
    listeners: tuple[str, ...] = Field(
        (),
        description=(
            "Patterns of the `ENVIRONMENT/PROCESS` names whose listeners callers may reach through "
            "the hub, if they have `via_hub: true`. Their responses leave the site. Default: "
            "none."
        ),
    )
    keepalive_ms: int = Field(
        3000,
        ge=100,
        le=300_000,
        description=(
            "Time between keepalives in each direction of the link. Keep it below a proxy's idle "
            "timeout. A link that is silent for three times as long is replaced."
        ),
    )

    @model_serializer(mode="wrap")
    def _keep_what_was_written(self, dump: SerializerFunctionWrapHandler) -> dict[str, Any]:
        """Dump exactly the settings that were given, because each limits `site policy set`."""
        dumped = dump(self)
        return {
            name: dumped.get(name, list(value) if isinstance(value, tuple) else value)
            for name, value in self
            if name in self.model_fields_set
        }

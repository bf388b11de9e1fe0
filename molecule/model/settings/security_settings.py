"""Define the security profile, which selects stricter defaults."""

from typing import Literal

from pydantic import Field, field_validator

from molecule.model.settings.storage_settings import Settings


class SecuritySettings(Settings):
    """The node settings under `security`. Give every node of a cluster the same values."""

    profile: Literal["standard", "regulated"] = "standard"
    """`regulated` selects stricter defaults, which can break existing scripts."""
    local_sign_in: bool = True
    """Whether local users can sign in. The admin token and API tokens work either way."""
    totp: Literal["optional", "required"] | None = None
    """Whether local and LDAP users need a second factor: `optional`, or `required` as under the
    regulated profile.
    """
    totp_issuer: str = Field("Molecule", pattern="^[^:]{1,64}$")
    """The cluster's name in authenticator apps."""
    password_policy: Literal["warn", "enforce"] | None = None
    """The response to a weak new password: `warn`, or `enforce` as under the regulated profile."""
    password_length_min: int = Field(12, ge=8, le=128)
    """The length that the password policy asks for."""
    idle_timeout_ms: int | None = None
    """Time without activity after which a session ends, or 0 for no limit. Default: 15 minutes
    under the regulated profile, and otherwise 0.
    """
    trust_hub: bool = False
    """Whether a site lets its hub's deployments reach new hosts, files and node secrets without an
    approval at the site. Allow lists still apply.
    """

    @field_validator("idle_timeout_ms")
    @classmethod
    def _usable_timeout(cls, timeout_ms: int | None) -> int | None:
        if timeout_ms and timeout_ms < 60_000:
            raise ValueError("must be at least 60000 (one minute), or 0 for no limit")
        return timeout_ms

    @property
    def is_regulated(self) -> bool:
        return self.profile == "regulated"

    @property
    def requires_totp(self) -> bool:
        return self.totp == "required" if self.totp else self.is_regulated

    @property
    def enforces_password_policy(self) -> bool:
        mode = self.password_policy
        return mode == "enforce" if mode else self.is_regulated

    @property
    def effective_idle_timeout_ms(self) -> int:
        if self.idle_timeout_ms is not None:
            return self.idle_timeout_ms
        return 900_000 if self.is_regulated else 0

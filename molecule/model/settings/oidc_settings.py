"""Define the node settings for single sign-on with an OpenID Connect (OIDC) provider."""

from typing import Final, Literal
from urllib.parse import urlsplit

from pydantic import Field, field_validator

from molecule.model.settings.storage_settings import Settings

CALLBACK_PATH: Final = "/api/v1/auth/oidc/callback"
_LOOPBACK_HOSTS: Final = frozenset({"127.0.0.1", "::1", "localhost"})

Algorithm = Literal[
    "RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "Ed25519"
]


def is_secure_url(url: str) -> bool:
    """Return whether a URL uses HTTPS, or HTTP to this machine."""
    try:
        parts = urlsplit(url)
    except ValueError:
        return False
    if parts.scheme == "http":
        return parts.hostname in _LOOPBACK_HOSTS
    return parts.scheme == "https" and bool(parts.hostname)


class OidcSettings(Settings):
    """Single sign-on settings. Use the same values on every voter."""

    issuer: str = Field(description="Issuer URL of the provider, exactly as its tokens state it.")
    client_id: str = Field(min_length=1, description="Client ID of Molecule at the provider.")
    client_secret: str | None = Field(
        None,
        pattern="^(env|file):.",
        description="Client secret, as env:NAME or file:PATH. Omit it for a public client.",
    )
    client_auth: Literal["header", "form"] | None = Field(
        None,
        description=(
            "Send the client secret in the `header` (`client_secret_basic`) or the `form` "
            "(`client_secret_post`). Default: `header`, if the provider offers it."
        ),
    )
    public_url: str | None = Field(
        None,
        description=(
            "URL at which browsers reach the cluster, such as https://molecule.example.com. "
            "Sign-in with a browser requires it."
        ),
    )
    audience: str | None = Field(
        None, min_length=1, description="Audience that bearer tokens need. Default: `client_id`."
    )
    scopes: str = Field(
        "openid profile email", description="Scopes to request, separated by spaces."
    )
    username_claim: str = Field(
        "sub",
        min_length=1,
        description="Claim with the user's name. It must be unique, and users must not choose it.",
    )
    groups_claim: str = Field(
        "groups",
        min_length=1,
        description="Claim with the user's groups. Use dots for a nested claim.",
    )
    admin_group: str | None = Field(
        None, min_length=1, description="Group whose members are admins without a grant."
    )
    algorithms: tuple[Algorithm, ...] = Field(
        ("RS256", "PS256", "ES256"), min_length=1, description="Accepted signature algorithms."
    )
    ca: str | None = Field(
        None, description="PEM file of CA certificates to trust in addition to the system's."
    )
    proxy: str | None = Field(
        None, pattern="^https?://.", description="URL of an HTTP proxy for reaching the provider."
    )
    timeout_ms: int = Field(
        4_000, ge=100, le=10_000, description="Time limit for one request to the provider."
    )

    @field_validator("issuer")
    @classmethod
    def _secure_issuer(cls, issuer: str) -> str:
        if not is_secure_url(issuer):
            raise ValueError("must be an https:// URL; http:// is allowed only for loopback")
        return issuer

    @field_validator("public_url")
    @classmethod
    def _origin_only(cls, url: str | None) -> str | None:
        if url is None:
            return None
        parts = urlsplit(url)
        if not parts.hostname or url.rstrip("/") != f"https://{parts.netloc}":
            raise ValueError("must have the form https://HOST or https://HOST:PORT")
        return url.rstrip("/")

    @field_validator("scopes")
    @classmethod
    def _with_openid(cls, scopes: str) -> str:
        if "openid" not in scopes.split():
            raise ValueError("must include openid")
        return scopes

"""Define the node settings for HashiCorp Vault or OpenBao."""

from typing import Annotated, Final, Self

from pydantic import BaseModel, ConfigDict, Field, model_validator

_Path = Annotated[str, Field(pattern=r"^[\w-][\w.-]*(/[\w-][\w.-]*)*$")]
FILE_SETTINGS: Final = ("ca", "token_file", "secret_id_file", "jwt_file")
"""The settings that name a file."""


class VaultSettings(BaseModel):
    """How a node reaches Vault or OpenBao, and where its secrets are."""

    model_config = ConfigDict(frozen=True, extra="forbid")

    address: str = Field(
        pattern=r"^https?://[^\s/@]+/?$", description="URL of the server: https://HOST:PORT."
    )
    namespace: _Path | None = Field(None, description="Namespace for all requests.")
    ca: str | None = Field(
        None, description="Path of the server's CA certificate. Default: the system's CAs."
    )
    token_file: str | None = Field(
        None, description="Path of a file with a Vault token. It is read for every request."
    )
    role_id: str | None = Field(None, description="Role ID for an AppRole login.")
    secret_id_file: str | None = Field(
        None, description="Path of a file with the secret ID for an AppRole login."
    )
    kubernetes_role: str | None = Field(None, description="Role for a Kubernetes login.")
    jwt_file: str = Field(
        "/var/run/secrets/kubernetes.io/serviceaccount/token",
        description="Path of the service account token for a Kubernetes login.",
    )
    auth_mount: _Path | None = Field(
        None, description="Mount of the login method. Default: `approle` or `kubernetes`."
    )
    transit_mount: _Path = Field("transit", description="Mount of the Transit engine.")
    transit_key: _Path = Field("molecule", description="Transit key that wraps the master key.")
    kv_mount: _Path = Field("secret", description="Mount of the KV version 2 engine.")
    kv_prefix: _Path = Field(
        "molecule",
        description="An environment's `vault:` references are read below KV_PREFIX/ENVIRONMENT.",
    )
    cache_ms: int = Field(
        300_000, ge=100, description="How long a KV secret is used before it is read again."
    )
    timeout_ms: int = Field(5_000, ge=100, le=60_000, description="Timeout of one Vault request.")

    @model_validator(mode="after")
    def _one_login_method(self) -> Self:
        methods = (self.token_file, self.role_id, self.kubernetes_role)
        if sum(method is not None for method in methods) != 1:
            raise ValueError("set exactly one of token_file, role_id and kubernetes_role")
        if (self.role_id is None) != (self.secret_id_file is None):
            raise ValueError("set role_id and secret_id_file together")
        return self

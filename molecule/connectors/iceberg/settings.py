"""The connection fields that name an Iceberg catalog and the identity that accesses it."""

import re
from typing import Final
from urllib.parse import urlsplit

from molecule import sdk

CATALOG_FIELDS: Final = {
    "catalog": sdk.Field.text(
        "URL of a REST catalog without `/v1`, or `sqlite:////PATH` for an embedded one. If `url` "
        "is a folder, the default is the file `catalog.db` in it.",
        required=False,
    ),
    "warehouse": sdk.Field.text(
        "Name of the warehouse in a REST catalog.", required=False
    ).only_for(catalog="http*"),
    "namespace": sdk.Field.text("Namespace of tables whose name has none.", default="default"),
    "catalog_auth": sdk.Field.choice(
        "Authentication of a REST catalog. Defaults to `oauth2` if `client_id` is set, "
        "and otherwise to `bearer`. `sigv4` needs `client_id` and `region`. For "
        "`google`, `token_url` is the key file's `token_uri`.",
        ("bearer", "oauth2", "sigv4", "google"),
        required=False,
    ).only_for(catalog="http*"),
    "catalog_credential": sdk.Field.credential(
        "Bearer token, OAuth2 client secret, AWS secret access key or Google service account key "
        "for a REST catalog."
    ).only_for(catalog="http*"),
    "client_id": sdk.Field.text(
        "OAuth2 client ID or AWS access key ID for a REST catalog.", required=False
    ).only_for(catalog="http*", catalog_auth=("", "oauth2", "sigv4")),
    "token_url": sdk.Field.text(
        "OAuth2 token endpoint. Defaults to `/v1/oauth/tokens` of the catalog.", required=False
    ).only_for(catalog="http*", catalog_auth=("", "oauth2", "google")),
    "scope": sdk.Field.text("OAuth2 scope to request.", default="catalog").only_for(
        catalog="http*", catalog_auth=("", "oauth2", "google")
    ),
    "signing_name": sdk.Field.text(
        "AWS service for `sigv4`. Defaults to `glue`.", required=False
    ).only_for(catalog="http*", catalog_auth="sigv4"),
    "catalog_headers": sdk.Field.text_map(
        "Headers of each request to a REST catalog. Not for secrets."
    ).only_for(catalog="http*"),
    "vended_credentials": sdk.Field.boolean(
        "Access each table's files with temporary credentials from the REST catalog. "
        "They replace `credential`, but not `url`, `region` or `endpoint`. The write "
        "that creates a table must finish before they expire. Remote signing is not "
        "supported."
    ).only_for(catalog="http*"),
}
_SQLITE: Final = "sqlite:///"
_REST_ONLY: Final = (
    "warehouse",
    "catalog_credential",
    "client_id",
    "token_url",
    "catalog_auth",
    "signing_name",
)
_HEADER: Final = re.compile(
    r"(?!authorization:|host:|content-)[a-z0-9_-]+:[!-~][ -~]*", re.IGNORECASE
)
_PART: Final = r"[\w$][\w$ -]{0,254}"
NAME: Final = re.compile(rf"{_PART}(\.{_PART})*")
_NAME_RULE: Final = "use letters, digits, spaces, _, - and $, with a dot after each namespace"


class CatalogSettings:
    """The validated settings of a catalog."""

    def __init__(self, settings: sdk.Config) -> None:
        self.url = (settings.optional_text("catalog") or "").rstrip("/")
        self.is_rest = bool(self.url) and not self.url.startswith(f"{_SQLITE}/")
        self.path = "" if self.is_rest else self.url.removeprefix(_SQLITE)
        """The SQLite file, unless it is the default one."""
        self.warehouse = settings.optional_text("warehouse")
        self.namespace = settings.text("namespace")
        self.credential = settings.optional_text("catalog_credential")
        self.client_id = settings.optional_text("client_id")
        self.token_url = settings.optional_text("token_url") or f"{self.url}/v1/oauth/tokens"
        self.scope = settings.text("scope")
        self.ca = settings.optional_text("ca")
        self.auth = settings.optional_text("catalog_auth") or (
            "oauth2" if self.client_id else "bearer"
        )
        self.signing_name = settings.optional_text("signing_name") or "glue"
        self.region = settings.optional_text("region")
        self.headers = settings.text_map("catalog_headers")
        self.uses_vended_credentials = settings.boolean("vended_credentials")
        if self.uses_vended_credentials and (
            not self.is_rest or settings.text("url").startswith("/")
        ):
            raise sdk.InvalidConfig("vended_credentials: requires a REST catalog and a bucket")
        if not NAME.fullmatch(self.namespace):
            raise sdk.InvalidConfig(f"namespace: {_NAME_RULE}")
        if self.is_rest:
            self._check_rest(settings)
        elif not self.url and not settings.text("url").startswith("/"):
            raise sdk.InvalidConfig("catalog: is required if `url` is a bucket")
        elif unused := [name for name in _REST_ONLY if settings.has(name)]:
            raise sdk.InvalidConfig(f"{unused[0]}: applies only to a REST catalog")
        elif self.headers:
            raise sdk.InvalidConfig("catalog_headers: applies only to a REST catalog")

    def _check_rest(self, settings: sdk.Config) -> None:
        for name, url in (("catalog", self.url), ("token_url", self.token_url)):
            if not _is_http_url(url):
                other = ", or sqlite:////PATH with four slashes" if name == "catalog" else ""
                raise sdk.InvalidConfig(f"{name}: must be https://HOST[:PORT][/PATH]{other}")
            if url.startswith("http:") and settings.text("tls") != "off":
                raise sdk.InvalidConfig(f"{name}: is unencrypted; use https:// or set `tls: off`")
        for name, value in self.headers.items():
            if ":" in name or not _HEADER.fullmatch(f"{name}:{value}"):
                raise sdk.InvalidConfig(
                    f"catalog_headers: {name[:60]!r} must be one line of ASCII, and not "
                    "Authorization, Host or a Content header"
                )
        self._check_auth(settings)

    def _check_auth(self, settings: sdk.Config) -> None:
        if self.client_id and not self.credential:
            raise sdk.InvalidConfig("client_id: requires the secret in `catalog_credential`")
        if ":" in (self.client_id or ""):
            raise sdk.InvalidConfig("client_id: must not contain a colon or the secret")
        if settings.has("catalog_auth") and not self.credential:
            raise sdk.InvalidConfig("catalog_auth: requires the secret in `catalog_credential`")
        if settings.has("token_url") and self.auth not in ("oauth2", "google"):
            raise sdk.InvalidConfig(
                "token_url: requires `client_id`, or `catalog_auth: oauth2` or `google`"
            )
        if settings.has("client_id") and self.auth not in ("oauth2", "sigv4"):
            raise sdk.InvalidConfig(f"client_id: does not apply to `catalog_auth: {self.auth}`")
        if settings.has("signing_name") and self.auth != "sigv4":
            raise sdk.InvalidConfig("signing_name: requires `catalog_auth: sigv4`")
        if self.auth == "sigv4" and not (self.client_id and self.region):
            raise sdk.InvalidConfig(
                "catalog_auth: sigv4 requires `region`, and the access key ID in `client_id`"
            )
        if self.auth == "google" and not settings.has("token_url"):
            raise sdk.InvalidConfig(
                "token_url: is required; copy the `token_uri` of Google's key file"
            )

    def identifier(self, table: str) -> tuple[str, ...]:
        """Return the namespaces and the name of a table. Raises `StepError` for a bad name."""
        if not NAME.fullmatch(table):
            raise sdk.data_error(f"table: {table[:120]!r} is invalid; {_NAME_RULE}", field="table")
        name = table if "." in table else f"{self.namespace}.{table}"
        if not self.is_rest and name.count(".") > 1:
            message = f"table: {name} has nested namespaces, which need a REST catalog"
            raise sdk.data_error(message, field="table")
        return tuple(name.split("."))


def _is_http_url(url: str) -> bool:
    try:
        parts = urlsplit(url)
        has_host = bool(parts.hostname) and parts.port != 0
    except ValueError:
        return False
    return has_host and bool(re.fullmatch(r"https?://[^\s@\\#]+", url))

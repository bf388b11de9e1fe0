"""The `registry_*` fields of a Kafka connection, which are those of an HTTP connection."""

import re
from collections.abc import Callable
from typing import Final

from molecule.component.config import Config
from molecule.component.spec import Field
from molecule.connector_base.http.connector import SPEC, Http
from molecule.connector_base.support import client_certificates
from molecule.model.errors import InvalidConfig

_DECLARED: Final = {
    "registry_url": Field.text(
        "URL of a [schema registry](avro-protobuf.md#schema-registry).", required=False
    ),
    "registry_auth": Field.any(
        "Authentication at the registry, like `auth` of an `http` connection, such as "
        "`{type: basic, user: KEY}`."
    ),
    "registry_credential": Field.credential("Password, token or secret for `registry_auth`."),
    "registry_token_url": Field.text("OAuth2 token endpoint for `registry_auth`.", required=False),
    "registry_headers": Field.text_map("Headers sent to the registry. Do not put secrets here."),
    "registry_ca": Field.text(
        "PEM text or file with CAs to trust for the registry, in addition to the system's.",
        required=False,
    ),
    "registry_certificate": Field.credential(
        "Client certificate and private key for the registry, in one PEM string or a `.pfx` file."
    ),
    "registry_certificate_password": client_certificates.PASSWORD,
}
FIELDS: Final = {
    name: field if name == "registry_url" else field.only_for(registry_url="?*")
    for name, field in _DECLARED.items()
}
ADDRESSES: Final = tuple(
    name for name in FIELDS if name not in ("registry_auth", "registry_headers")
)
_BY_HTTP_NAME: Final = {
    "base_url" if name == "registry_url" else name.removeprefix("registry_"): name
    for name in FIELDS
}


def http_client(settings: Config, credential: Callable[[str], str]) -> Http | None:
    """Return the client for the registry, if the connection has one. Raises `InvalidConfig`."""
    if not settings.has("registry_url"):
        if unused := [name for name in ADDRESSES if settings.has(name)]:
            raise InvalidConfig(f"{unused[0]}: requires registry_url")
        return None
    if settings.has("registry_credential") and not settings.has("registry_auth"):
        raise InvalidConfig("registry_credential: requires registry_auth, such as {type: bearer}")
    values = {name: field.default for name, field in SPEC.fields.items()}
    values |= {name: settings.anything(own) for name, own in _BY_HTTP_NAME.items()}
    try:
        return Http(Config(values | {"tls": settings.text("tls")}), credential)
    except InvalidConfig as error:
        raise with_own_names(error) from None


def with_own_names(error: InvalidConfig) -> InvalidConfig:
    """Return an error of the HTTP client with the field names of the Kafka connection."""
    names = r"^(auth|ca|certificate|headers)\b|\b(base_url|token_url|credential)\b"
    return InvalidConfig(re.sub(names, lambda name: _BY_HTTP_NAME[name[0]], error.message))

"""Point OAuth clients of `/mcp` to the OIDC provider, with resource metadata (RFC 9728)."""

import re
from typing import Any, Final

from starlette.requests import Request

from molecule.model.errors import InvalidInput, NotFound
from molecule.model.settings.oidc_settings import OidcSettings

METADATA_PATH: Final = "/.well-known/oauth-protected-resource/mcp"
_HOST: Final = re.compile(r"[A-Za-z0-9._:\[\]-]{1,300}")


def metadata(request: Request, oidc: OidcSettings | None) -> dict[str, Any]:
    """Return the metadata document. Raises `NotFound` if single sign-on is not configured."""
    if oidc is None:
        raise NotFound("OAuth needs the node setting `oidc`; set it, or send an API token")
    return {
        "resource": f"{_origin(request)}/mcp",
        "resource_name": "Molecule",
        "authorization_servers": [oidc.issuer],
        "scopes_supported": oidc.scopes.split(),
        "bearer_methods_supported": ["header"],
    }


def challenge(request: Request) -> str:
    """Return the parameter of `WWW-Authenticate` that names the metadata document."""
    return f'resource_metadata="{_origin(request)}{METADATA_PATH}"'


def _origin(request: Request) -> str:
    # A client rejects metadata for another URL than the one that it called.
    host = request.headers.get("host", "")
    if not _HOST.fullmatch(host):
        raise InvalidInput("the Host header must be a host name or address, with an optional port")
    return f"https://{host}"

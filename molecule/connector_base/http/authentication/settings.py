"""Authentication of `http` connections: the `auth` settings and client certificates."""

import base64
import os
import re
import ssl
from collections.abc import Mapping
from typing import Any, Final

from molecule.component.http.hmac_signatures import METHOD, PATH, Signature
from molecule.component.http.listener_protocols import RawRequest
from molecule.connector_base.http.authentication import cookie_sessions
from molecule.connector_base.http.oauth2.settings import GRANTS, is_oauth2
from molecule.connector_base.support import tls
from molecule.model.errors import InvalidConfig
from molecule.support import kernel_calls

_FIELDS: Final = {
    "bearer": {"type"},
    "basic": {"type", "user"},
    "digest": {"type", "user"},
    "ntlm": {"type", "user", "spn"},
    "kerberos": {"type", "user", "spn"},
    "api_key": {"type", "header", "as"},
    "hmac": {
        "type",
        "signature",
        "prefix",
        "algorithm",
        "encoding",
        "timestamp",
        "timestamp_prefix",
        "signed",
    },
}


def read_auth(auth: Any, *, has_credential: bool) -> dict[str, str] | None:
    """Return valid `auth` settings, or None for OAuth2 and sessions. Raises `InvalidConfig`."""
    if auth is None or is_oauth2(auth):
        return None
    if cookie_sessions.is_session(auth):
        _require_credential(has_credential=has_credential)
        return None
    if not isinstance(auth, dict) or auth.get("type") not in _FIELDS:
        types = ", ".join((*_FIELDS, *GRANTS, cookie_sessions.TYPE))
        raise InvalidConfig(f"auth.type: must be one of {types}")
    kind = auth["type"]
    if unknown := set(auth) - _FIELDS[kind]:
        raise InvalidConfig(f"auth: unknown field {min(unknown)}")
    if not all(isinstance(value, str) for value in auth.values()):
        raise InvalidConfig("auth: all fields must be strings")
    if "user" in _FIELDS[kind] and not auth.get("user"):
        raise InvalidConfig("auth.user is missing")
    if "spn" in auth and not re.fullmatch(r"[^/@\s]+/[^/@\s]+", auth["spn"]):
        raise InvalidConfig("auth.spn: must be SERVICE/HOST, such as HTTP/erp.example.com")
    if auth.get("as", "user") != "user":
        raise InvalidConfig("auth.as: must be user; remove it to send the key in `header`")
    if "as" in auth and "header" in auth:
        raise InvalidConfig("auth.header: has no effect with `as: user`; remove it")
    if kind == "hmac":
        read_signature(auth)
    _require_credential(has_credential=has_credential)
    return {str(name): str(value) for name, value in auth.items()}


def _require_credential(*, has_credential: bool) -> None:
    if not has_credential:
        raise InvalidConfig(
            "auth: requires a credential; set it on the connection in the environment"
        )


def read_signature(auth: Mapping[str, str]) -> Signature:
    """Return the signature scheme for `type: hmac`. Raises `InvalidConfig`."""
    options = {name: text for name, text in auth.items() if name not in {"type", "signature"}}
    try:
        signature = Signature(auth.get("signature", ""), **options)
    except InvalidConfig as error:
        raise InvalidConfig(f"auth.{error.message}") from None
    if others := set(signature.names) - {"body", METHOD, PATH, signature.timestamp}:
        # Other headers are added at send time, after the signature has been computed.
        raise InvalidConfig(
            f"auth.signed: the timestamp is the only header that can be signed, not {min(others)}"
        )
    return signature


def signature_headers(
    signature: Signature, secret: str, content: bytes | None, now_s: int, *, method: str, path: str
) -> dict[str, str]:
    """Return the signature headers of one attempt. `path` includes the query string."""
    request = RawRequest({METHOD: method, PATH: path}, content or b"")
    return signature.headers(request, secret.encode(), now_s=now_s)


def auth_headers(auth: Mapping[str, str], secret: str) -> dict[str, str]:
    """Return the credential header for the `bearer`, `basic` and `api_key` types."""
    if auth["type"] == "bearer":
        return {"Authorization": f"Bearer {secret}"}
    if auth["type"] == "basic":
        return {"Authorization": basic_authorization(auth["user"], secret)}
    if "as" in auth:
        return {"Authorization": basic_authorization(secret, "x")}
    return {auth.get("header", "X-API-Key"): secret}


def basic_authorization(user: str, secret: str) -> str:
    """Return the `Authorization` header value for HTTP basic authentication."""
    return f"Basic {base64.b64encode(f'{user}:{secret}'.encode()).decode()}"


def create_tls_context(ca_file: str | None, certificate: str | None) -> ssl.SSLContext:
    """Return a TLS context with optional extra CAs and an optional client certificate.

    `certificate` contains the certificate and its key in one PEM string. Blocks on file reads.
    """
    context = tls.create_context(ca_file, with_system_cas=True)
    if certificate is not None:
        load_client_certificate(context, certificate)
    return context


def load_client_certificate(context: ssl.SSLContext, certificate: str) -> None:
    """Load the certificate from an in-memory file, so that its key never touches disk.

    The `ssl` module accepts only file names.
    """
    descriptor = kernel_calls.memfd_create("certificate")
    try:
        with os.fdopen(os.dup(descriptor), "w") as file:
            file.write(certificate)
        context.load_cert_chain(f"/proc/self/fd/{descriptor}", password=_no_password)
    except ssl.SSLError, ValueError:
        raise InvalidConfig(
            "certificate: must contain a certificate and its unencrypted key in PEM format"
        ) from None
    finally:
        os.close(descriptor)


def _no_password() -> str:
    """Return an empty password, so that OpenSSL does not prompt on the terminal."""
    return ""

"""Give the OTLP exporter an HTTP session that accepts the same CAs as the other TLS clients."""

import os
from typing import Any

import requests
from requests.adapters import HTTPAdapter
from urllib3.util import create_urllib3_context

from molecule.support import tls_client


class _PrivateCaAdapter(HTTPAdapter):
    def init_poolmanager(self, *arguments: Any, **options: Any) -> None:
        # The exporter's settings add the trusted CAs and the client certificate to the context.
        context = tls_client.accept_private_cas(create_urllib3_context())
        super().init_poolmanager(*arguments, **options, ssl_context=context)


def create_session() -> requests.Session | None:
    """Return the session, or None if a credential provider of the exporter supplies its own."""
    prefix = "OTEL_PYTHON_EXPORTER_OTLP_HTTP"
    if any(os.environ.get(f"{prefix}{signal}_CREDENTIAL_PROVIDER") for signal in ("", "_TRACES")):
        return None
    session = requests.Session()
    session.mount("https://", _PrivateCaAdapter())
    return session

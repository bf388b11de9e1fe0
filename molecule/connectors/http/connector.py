"""The `http` connector: a pooled client for an HTTP service."""

from dataclasses import replace

from molecule.component.network import Network
from molecule.component.registry import connector
from molecule.connector_base.http.api_connection import FIELDS, ApiConnection
from molecule.connector_base.http.connector import SPEC
from molecule.connectors.http.sync.side import RestSide


@connector(
    "http",
    replace(
        SPEC,
        title="HTTP API",
        category="http",
        icon="globe",
        search_terms=("rest", "web service", "url"),
        fields={**SPEC.fields, **FIELDS},
        is_shared=True,
        extra_modules={
            "ntlm": ("spnego",),
            "kerberos": ("gssapi", "krb5", "spnego"),
        },
        network=Network(urls=("base_url",), checks_addresses=True, counts_only_content=True),
        maturity="real",
        untested=("OAuth2 providers", "IIS"),
    ),
)
class HttpConnector(ApiConnection):
    """The client of an `http` connection."""

    sync_side = RestSide

"""The `http` connector: a pooled client for an HTTP service."""

from collections.abc import Callable
from dataclasses import replace
from typing import Final

from molecule.component.config import Config
from molecule.component.network import Network
from molecule.component.registry import connector
from molecule.component.spec import Field
from molecule.connector_base.http.api_connection import FIELDS, ApiConnection
from molecule.connector_base.http.connector import SPEC
from molecule.connector_base.http.responses.body_errors import body_expression
from molecule.connectors.http.sync.side import RestSide

_REFUSED_IF: Final = Field.expression(
    "Condition on the body of a response with status 500. If it holds, the server has "
    "[refused the request](../connectors/http.md#refusals-with-status-500), which is not repeated.",
    required=False,
    of_answer=True,
).added_in("0.9.0")


@connector(
    "http",
    replace(
        SPEC,
        title="HTTP API",
        category="http",
        icon="globe",
        search_terms=("rest", "web service", "url"),
        fields={**SPEC.fields, **FIELDS, "refused_if": _REFUSED_IF},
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

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        super().__init__(settings, credential)
        self.refused_if = body_expression(settings, "refused_if")

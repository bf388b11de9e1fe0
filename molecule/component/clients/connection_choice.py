"""Let one step or trigger serve several connections of its connector, such as trading partners.

With `more_connections`, the component's client is a dictionary of clients by connection name.
"""

from collections.abc import Mapping
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.contract import Request, StepContext
from molecule.component.spec import Field
from molecule.expression.expression import data_error
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig

MORE_CONNECTIONS: Final = Field.texts(
    "Further connections to serve, as names or as patterns such as `partner-*`.", required=False
)
"""The declaration of the field `more_connections`."""


class ConnectionChoice:
    """The template `use_connection` of a step that sends each document to one connection."""

    def __init__(self, config: Config) -> None:
        self._is_needed = bool(config.texts("more_connections"))
        self._template = config.optional_template("use_connection")
        if self._template and not self._is_needed:
            raise InvalidConfig("use_connection: needs `more_connections` to choose from")

    def body(self, document: Document, context: StepContext, default: Any) -> dict[str, str]:
        """Return the part of a request's body that names the connection."""
        if not self._is_needed:
            return {}
        name = self._template.text(document, context.names) if self._template else default
        if not name or not isinstance(name, str):
            raise data_error(
                "use_connection: the document does not name one connection; set this field to the "
                "name of the partner's connection",
                field="use_connection",
            )
        return {"connection": name}


def chosen_client[Client](client: Client | Mapping[str, Client], request: Request) -> Client:
    """Return the client of the connection that the request names. Raises `StepError` (data)."""
    if not isinstance(client, Mapping):
        return client
    if (name := request.body["connection"]) not in client:
        raise data_error(
            f"use_connection: {name[:80]!r} is not a connection of this step; add it to "
            "`more_connections`",
            field="use_connection",
        )
    return client[name]

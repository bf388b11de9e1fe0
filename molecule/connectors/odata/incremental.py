"""The `cursor` of a profile's OData list, which follows the rules of `http.paginate`."""

import hashlib
from collections.abc import Iterable
from copy import copy
from dataclasses import asdict, replace
from decimal import Decimal
from typing import Any, Final, Self

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.conversions.exact_numbers import document_value
from molecule.component.data_flow import Extent
from molecule.connector_base.http.incremental import ApiCursor, Progress
from molecule.connector_base.support.cursor_values import NUMBER
from molecule.connectors.odata import urls
from molecule.connectors.odata.client import OData
from molecule.connectors.odata.reads import ODataQuery
from molecule.expression.expression import data_error
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig

_WINDOW: Final = ("top", "skip")
_LEAVES_OUT: Final = "cannot be used with `cursor`, which would move past the records left out"


class IncrementalQuery(ODataQuery, CoreCapabilities):
    """Asks for the entities from the saved cursor on. `changed` names a property without nulls."""

    cursor: ApiCursor
    untracked = ""
    """A used property that changes without the cursor's, so that all entities are compared."""

    def __init__(self, config: Config) -> None:
        super().__init__(config)
        if config.in_verify:
            raise InvalidConfig("cursor: cannot be used inside `verify`; use `since` or `filter`")
        if config.has("top"):
            raise InvalidConfig(f"top: {_LEAVES_OUT}")
        # A next link may hold a position, so an entity that changes can shift the others.
        self.cursor = ApiCursor(
            config.with_value("by", "link").with_value("cursor_parameter", None)
        )
        self._property = urls.read_name(config, "cursor").replace(".", "/")
        self._may_be_null = self._property != config.optional_text("changed")
        self.data_flow = replace(self.data_flow, extent=Extent.CHANGES)

    def for_repeat(self, rows: Iterable[Any]) -> Self:
        """Return a copy that reads at least these rows, and ignores the saved cursor."""
        again = copy(self)
        again.cursor = self.cursor.for_repeat(rows)
        return again

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request for the first page. Each distinct one has its own cursor."""
        request = super().prepare(document, context)
        for name in request.body["options"]:
            if name.lower().removeprefix("$") in _WINDOW:
                raise data_error(f"options.{name}: {_LEAVES_OUT}", field="options")
        digest = hashlib.sha256(payload.encode_value(request.body)).hexdigest()
        load = {"step": context.step, "request_digest": digest, "untracked": self.untracked}
        return Request(request.target, {**request.body, "load": load})

    async def perform(self, client: OData, request: Request, call: CallContext) -> Reply:
        """Return the changed entities of one page, and submit the cursor after the last one."""
        state, load = request.body, Progress(**request.body["load"])
        if "next" not in state:
            await self.cursor.start(load, f"{client.base_url}/{self.resource.entity_set}", call)
            if load.bound is not None:
                own = ["(", *state["filter"], ") and "] if state["filter"] else []
                state = {**state, "filter": [*own, self._condition(load.bound, client.version)]}
        reply, headers = await self._read_page(client, Request(request.target, state), call)
        reply = replace(reply, values=tuple(self.cursor.changed(load, [*reply.values], headers)))
        if reply.next_request is None:
            return replace(reply, detail=f"{reply.detail}; {await self.cursor.finish(load, call)}")
        following = {**reply.next_request.body, "load": asdict(load)}
        return replace(reply, next_request=Request(request.target, following))

    def _condition(self, bound: str, version: int) -> str:
        name, text = self._property, self.cursor.requested(bound)
        value: Any = text
        if NUMBER.fullmatch(text):
            value, type_ = document_value(Decimal(text), as_text=False), ""
        else:
            type_ = "DateTimeOffset" if ":" in text else "Date"
        types = {name: self.resource.types.get(name, type_)}
        condition = urls.comparison(name, "ge", value, types, version)
        # Some applications fill the property only when a record is first edited.
        return f"({condition} or {name} eq null)" if self._may_be_null else condition

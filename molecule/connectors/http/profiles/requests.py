"""Send the request of a profile's operation with the code of `http.request`."""

import uuid
from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import READS_ONE
from molecule.component.imported_api import ApiOperation, Declared
from molecule.component.registry import spec_of
from molecule.connector_base.http.connector import SAFE_METHODS, Http
from molecule.connector_base.http.messages import with_query
from molecule.connector_base.http.profile_records import StepInputs
from molecule.connector_base.http.responses import body_errors
from molecule.connectors.http import declared_writes
from molecule.connectors.http.profiles.filters import with_list_styles
from molecule.connectors.http.request import HttpRequest
from molecule.connectors.http.sync.records import with_values
from molecule.expression.expression import data_error
from molecule.expression.template import StringTemplate, Template
from molecule.model.codec import lossless_json
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig


def step_config(step: type[Any], request: Config, *, in_verify: bool, **values: Any) -> Config:
    """Return the configuration of a generic step that sends a profile's request."""
    shared = {
        name: request.anything(name) if request.has(name) else field.default
        for name, field in spec_of(step).fields.items()
    }
    return Config(shared | values, in_verify=in_verify)


def operation_request(operation: ApiOperation, declared: Declared, config: Config) -> Config:
    """Return an operation's request, whose body leaves out the inputs that the step omits."""
    request = declared.settings
    method = request.optional_text("method") or ("POST" if request.has("body") else "GET")
    body = request.optional_template("body")
    if body is not None:
        unset = {x for x in operation.inputs if not config.has(x) and x not in declared.defaults}
        body = replace(body, shape=_without(body.shape, unset))
    elif method not in (*SAFE_METHODS, "DELETE"):
        body = Template({}, "body", fixed=True)
    return request.with_value("method", method).with_value("body", body)


def _without(shape: Any, unset: Collection[str]) -> Any:
    """Remove the entries that only hold one of these inputs, because a null may clear a field."""

    def is_unset(item: Any) -> bool:
        parts = item.parts if isinstance(item, StringTemplate) else ()
        return (
            len(parts) == 1 and not isinstance(parts[0], str) and parts[0].source.strip() in unset
        )

    if isinstance(shape, dict):
        return {name: _without(item, unset) for name, item in shape.items() if not is_unset(item)}
    return [_without(item, unset) for item in shape] if isinstance(shape, list) else shape


def with_key(
    message: Mapping[str, Any], location: Mapping[str, str], call: CallContext
) -> Mapping[str, Any]:
    """Return a request that carries the effect key where `idempotency_key` says."""
    if not location:
        return message
    key = str(call.effect_key)
    if "format" in location:
        key = str(uuid.uuid5(uuid.NAMESPACE_URL, key))
    if "body" in location:
        body = with_values(lossless_json.loads(message["content"]), {location["body"]: key})
        return {**message, "content": lossless_json.dumps_outgoing(body)}
    if "query" in location:
        return {**message, "path": with_query(message["path"], {location["query"]: key})}
    if location["header"].lower() == "idempotency-key":  # The connection sends this one itself.
        return message
    return {**message, "headers": {**message["headers"], location["header"]: key}}


class ProfileRequest(HttpRequest, standard=True):
    """Sends one request, whose templates read the step's inputs."""

    path_settings = None  # Any input may be a part of the path.

    def __init__(self, operation: ApiOperation, declared: Declared, config: Config) -> None:
        request = operation_request(operation, declared, config)
        if request.has("items"):
            raise InvalidConfig("items: needs `by`, which is `none` for a single page")
        if operation.effect is Effect.PURE:
            request = with_list_styles(request, declared.settings)
        super().__init__(step_config(HttpRequest, request, in_verify=config.in_verify))
        self._inputs = StepInputs(operation, config, declared)
        self._selected = body_errors.body_expression(request, "result")
        self._key = declared.idempotency_key
        self.effect, self.data_flow = operation.effect, READS_ONE
        self.relies_on_effect_key = bool(self._key) and self._method in ("POST", "PATCH")
        self.default_output = "replace" if self.effect is Effect.PURE else "keep"
        # The inputs that select the record are unknown, so any two writes may concern the same.
        self.writes = declared_writes.of_path(self._method, (), is_item=False)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the inputs."""
        inputs = Document(document.id, self._inputs.of(document, context.names))
        return super().prepare(inputs, context)

    async def perform(self, client: Http, request: Request, call: CallContext) -> Reply:
        """Return the part of the response that `result` selects."""
        keyed = Request(request.target, with_key(request.body, self._key, call))
        reply = await super().perform(client, keyed, call)
        if self._selected is None or self._in_verify:
            return reply
        result = body_errors.evaluate(self._selected, reply.values[0])
        # A write has taken effect, so it must not fail here.
        if result is None and self.effect is Effect.PURE:
            source = self._selected.source
            raise data_error(f"{request.target}: the response has no {source}", field="result")
        return Reply((result,), reply.detail)

"""Run an imported OpenAPI operation with the code of `http.request` or `http.paginate`."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cache
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.contract import CallContext, Operation, Reply, Request, StepContext
from molecule.component.imported_api import Api, ApiOperation
from molecule.component.registry import spec_of
from molecule.component.spec import Field, Spec
from molecule.connector_base.http import idempotency_keys, incremental
from molecule.connector_base.http.connector import SAFE_METHODS, Http
from molecule.connector_base.http.lists import first_pages
from molecule.connector_base.http.lists.completeness import incomplete_list
from molecule.connector_base.http.responses import body_errors, item_results
from molecule.connectors.http.paginate import HttpPaginate
from molecule.connectors.http.request import HttpRequest
from molecule.connectors.openapi import proposals
from molecule.connectors.openapi.parameters import OperationHead
from molecule.expression.template import Template
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig

BODY: Final = "body"
_REQUEST: Final = spec_of(HttpRequest)
_PAGINATE: Final = spec_of(HttpPaginate)
_REQUEST_OPTIONS: Final = ("response", "response_format", "accept_status", "follow_redirects")
_PAGE_OPTIONS: Final = {
    "paginate": "by",
    **{f"paginate_{name}": name for name in ("items", "next", "more", "parameter", "first")},
    "paginate_total": "total",
    **{f"paginate_{name}": name for name in incremental.FIELDS},
    "pages_max": "pages_max",
}
"""The field of `http.paginate` that each option sets."""
_PAGING: Final = ("by", "parameter", "first", "items", "next", "more", "total")
"""The fields of `http.paginate` that an operation's `paging` can have."""
_OPTION_OF: Final = {source: name for name, source in _PAGE_OPTIONS.items()}
_ONE_PAGE: Final = "none"
_CONFIRMED_PAGES_MAX: Final = 10_000
_HEAD_FIELDS: Final = {
    "extra_query": Field.template("Query parameters that the API does not declare.", default={}),
    "headers": Field.template(
        "Further request headers, as a map of names to strings.", default={}
    ).with_effect_key("Idempotency-Key"),
}
YIELDING_OPTIONS: Final = body_errors.FIELDS | item_results.FIELDS | {"atomic": body_errors.ATOMIC}
"""The options that give way to an operation's inputs with the same names."""
OPTION_NAMES: Final = frozenset({*_REQUEST_OPTIONS, *_PAGE_OPTIONS, *_HEAD_FIELDS})


@cache
def spec(*, may_paginate: bool, shadowed: frozenset[str] = frozenset()) -> Spec:
    """Return the options that a step has in addition to its operation's inputs.

    `shadowed` names the `YIELDING_OPTIONS` that the operation has as inputs.
    """
    fields = _HEAD_FIELDS | {name: _REQUEST.fields[name] for name in _REQUEST_OPTIONS}
    fields |= {name: one for name, one in YIELDING_OPTIONS.items() if name not in shadowed}
    if may_paginate:
        fields |= {name: _PAGINATE.fields[source] for name, source in _PAGE_OPTIONS.items()}
        fields["paginate"] = Field.choice(
            "Fetch all pages and output their items. This is `by` of `http.paginate`, whose other "
            "fields have the prefix `paginate_` here. `none` sends one request.",
            (*fields["paginate"].choices, _ONE_PAGE),
            required=False,
        )
    return replace(_REQUEST, fields=fields, example=None, over_http=True)


def with_paging(own: Spec, paging: Mapping[str, Any] | None) -> Spec:
    """Make an operation's `paging` the defaults of its options. Raises `InvalidConfig`."""
    if not paging:
        return own
    if "paginate" not in own.fields:
        raise InvalidConfig("paging: applies only to a GET, or to a POST with `effect: pure`")
    if paging.get("by") not in (styles := _PAGINATE.fields["by"].choices):
        raise InvalidConfig(f"paging.by: must be one of {', '.join(styles)}")
    defaults = {
        _OPTION_OF[name]: str(value).lower() if isinstance(value, bool) else value
        for name, value in paging.items()
    }
    changed = {name: replace(own.fields[name], default=one) for name, one in defaults.items()}
    return replace(own, fields={**own.fields, **changed})


def build(api: Api, operation: ApiOperation, config: Config) -> Operation:
    """Create the step for an operation. Raises `InvalidConfig`."""
    method = operation.binding["method"]
    if method not in _REQUEST.fields["method"].choices:
        raise InvalidConfig(f"the connector file has the unknown method {method}")
    values = {
        "method": method,
        "path": Template(operation.binding["path"], "path", fixed=True),
        "query": config.template("extra_query"),
        "headers": config.template("headers"),
        "body": config.optional_template(BODY) if BODY in config else None,
    }
    for name, field in YIELDING_OPTIONS.items():
        values[name] = field.default if name in operation.inputs else config.anything(name)
    is_single = config.has("paginate") and config.text("paginate") == _ONE_PAGE
    if "paging" in operation.binding:
        config = _with_applicable_paging(operation, config)
    if config.has("paginate") and not is_single:
        if any(values[name] is not None for name in item_results.FIELDS):
            raise InvalidConfig("paginate: cannot be combined with the settings of a bulk request")
        return _Pages(operation, config, values)
    for name in _PAGE_OPTIONS.keys() - {"paginate", "pages_max"}:
        if config.has(name):
            raise InvalidConfig(f"{name}: applies only with `paginate`")
    return _Call(api, operation, config, values)


def _with_applicable_paging(operation: ApiOperation, config: Config) -> Config:
    """Remove the defaults of `paging` from a step that has its own paging or chooses its page."""
    parameter = config.optional_text("paginate_parameter") or config.text("paginate")
    if not config.is_omitted("paginate") or config.in_verify or _sets(operation, config, parameter):
        for name in filter(config.is_omitted, (_OPTION_OF[one] for one in _PAGING)):
            config = config.with_value(name, None)
        return config
    if BODY in operation.inputs and not config.has(BODY):
        # A paged request would send `{}`, and so lose the filters that are in the document.
        raise InvalidConfig(
            'body: is required, because the operation is paged; `body: "${$}"` sends the document'
        )
    if config.text("paginate") == "page" and not config.has("paginate_first"):
        # A guess of 1 would lose a page without any sign if the API counts from 0.
        raise InvalidConfig(
            "paginate_first: is required, because the operation's `paging` does not state the "
            "number of the first page; look it up in the API's documentation, and add `first: 0` "
            "or `first: 1` to that `paging` under `overrides` in the connector file"
        )
    if config.is_omitted("pages_max"):
        return config.with_value("pages_max", _CONFIRMED_PAGES_MAX)
    return config


def _sets(operation: ApiOperation, config: Config, parameter: str) -> bool:
    """Return whether a step gives a value to a parameter of the query or to a field of the body."""
    maps = [config.template(x).shape for x in ("extra_query", BODY) if config.has(x)]
    return any(isinstance(one, dict) and parameter in one for one in maps) or any(
        config.has(name)
        for name, one in operation.inputs.items()
        if one.binding.get("in") == "query" and one.binding.get("name", name) == parameter
    )


def _yaml(value: object) -> str:
    """Return a setting as it is written in a flow map."""
    text = str(value)
    return text if text.replace(".", "_").isidentifier() or text.isdigit() else json.dumps(text)


class _Call(HttpRequest, standard=True):
    """Sends one request."""

    path_settings = None  # Any input may be a part of the path.
    _next_path: Sequence[str] = ()
    _advice = ""

    def __init__(
        self, api: Api, operation: ApiOperation, config: Config, values: dict[str, Any]
    ) -> None:
        self._imported = api, operation, config
        options = {name: config.anything(name) for name in _REQUEST_OPTIONS}
        options |= {"layout": None, "encode_path": True}
        request = Config({**values, **options}, in_verify=config.in_verify)
        super().__init__(request)
        self._head = head = OperationHead(operation, config, request)
        self.writes = head.writes(self._method)
        self._takes_body = BODY in operation.inputs or self._method in SAFE_METHODS
        self.sends_document = self._body is None and self._method in ("POST", "PUT", "PATCH")
        self._key_header = str(operation.binding.get("key_header", "Idempotency-Key"))
        # The connection sends the standard header with every request.
        self._adds_key = self._key_header.lower() != "idempotency-key"
        self.effect = operation.effect
        is_keyed = "key_header" in operation.binding
        self.relies_on_effect_key = is_keyed and self._method in ("POST", "PATCH")
        if self.effect is Effect.PURE:
            self.default_output = "replace"

    def require_all_pages(self, type_: str) -> None:
        """Fail on a response that may be only the first page, if the operation has pages."""
        api, operation, _ = self._imported
        proposal = proposals.of(type_.partition(".")[2], api, operation)
        has_pages = proposal.paging or proposals.position_parameters(api, operation)
        if has_pages and (self.effect is Effect.PURE or proposal.only_reads):
            following = proposal.paging.get("next", "").replace("`", "")
            self._next_path = following.split(".") if following and "[" not in following else []
            self._advice = self.paging_advice(type_)
            self.require_last_page()

    def require_last_page(self) -> None:
        """Fail if the response's list continues, unless the step asks for a certain page."""
        api, operation, config = self._imported
        paging = operation.binding.get("paging") or proposals.paging(api, operation)
        positions = {*proposals.position_parameters(api, operation), paging.get("parameter", "")}
        is_single = config.has("paginate") and config.text("paginate") == _ONE_PAGE
        if not (
            is_single or config.in_verify or any(_sets(operation, config, x) for x in positions)
        ):
            super().require_last_page()

    def _check_last_page(self, body: Any, headers: Mapping[str, str], target: str) -> None:
        # A step that sets a limit has no advice, and fails only on a sign of further items.
        if sign := first_pages.sign_of_more(
            body, headers, target, next_path=self._next_path, needs_end=bool(self._advice)
        ):
            advice = self._advice or "set `paginate`, or `paginate: none` if one page is enough"
            raise incomplete_list(f"the response is only one page ({sign}); {advice}")

    def paging_advice(self, type_: str) -> str:
        """Return how to read all pages, or "" if the step is no list or chooses its page."""
        api, operation, config = self._imported
        if config.has("paginate") or config.in_verify or "paging" in operation.binding:
            return ""
        connector, _, name = type_.partition(".")
        proposal = proposals.of(name, api, operation)
        positions = proposals.position_parameters(api, operation)
        chosen = {*positions, *proposals.size_parameters(api, operation)}
        chosen.add(proposal.paging.get("parameter", ""))
        if any(_sets(operation, config, one) for one in chosen):
            return ""
        if proposal.only_reads and proposal.paging:
            return (
                "if the operation only reads, confirm that and its paging with `molecule connector "
                f"import DESCRIPTION --name {connector} --confirm {name}`"
            )
        fields = [f"{_OPTION_OF[key]}: {_yaml(value)}" for key, value in proposal.paging.items()]
        if fields and BODY in operation.inputs and not config.has(BODY):
            fields.append('body: "${$}"')
        if fields:
            is_unknown = proposal.lacks_first_page
            first = " with `paginate_first: 0` or `1`, as the API counts" if is_unknown else ""
            return f"add `{', '.join(fields)}`{first}, or `paginate: none` if one page is enough"
        if positions and "paginate" in config:
            return (
                f"set `paginate` and `paginate_parameter: {_yaml(positions[0])}` as the API "
                "documents them, or `paginate: none` if one page is enough"
            )
        return ""

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request. An operation that declares no body does not send the document."""
        if self._takes_body:
            return super().prepare(document, context)
        visible = document.summarized()
        path = self._head.path(visible, context.names)
        return Request(
            f"{self._method} {path}",
            {
                "method": self._method,
                "path": path,
                "headers": self._head.headers(visible, context.names),
                "content": None,
                "redirects": self._redirects,
                **({"batch": self._items.prepare(visible, context)} if self._items else {}),
            },
        )

    async def perform(self, client: Http, request: Request, call: CallContext) -> Reply:
        """Send the request, with the effect key in the header that the API declares."""
        if self._adds_key:
            headers = idempotency_keys.with_key(request.body["headers"], call, self._key_header)
            request = Request(request.target, {**request.body, "headers": headers})
        return await super().perform(client, request, call)


class _Pages(HttpPaginate, standard=True):
    """Fetches all pages of a list."""

    path_settings = None

    def __init__(self, operation: ApiOperation, config: Config, values: dict[str, Any]) -> None:
        if config.text("response") != "body" or config.has("accept_status"):
            hint = "; set `paginate: none`" if config.is_omitted("paginate") else ""
            raise InvalidConfig(
                f"paginate: cannot be combined with `response` or `accept_status`{hint}"
            )
        options = {source: config.anything(name) for name, source in _PAGE_OPTIONS.items()}
        declared = {
            one.binding.get("name", name)
            for name, one in operation.inputs.items()
            if one.binding.get("in") == "query"
        }
        options["parameter_in"] = "query" if options["parameter"] in declared else None
        request = Config(values | options)
        super().__init__(request)
        self._head = OperationHead(operation, config, request)

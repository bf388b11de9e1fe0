"""Translate Web Services Server operations and the routes of API Service components."""

import re
from dataclasses import dataclass
from typing import Final
from xml.etree.ElementTree import Element

from molecule.boomi import function_files, properties
from molecule.boomi.connectors import usage
from molecule.boomi.connectors.binary_content import wants_bytes
from molecule.boomi.connectors.call import Result, ignore, ignore_all, set_step, text
from molecule.boomi.export_reader import Component
from molecule.boomi.jsonata_text import field_name, literal, quote
from molecule.boomi.translation import Items, Step, Translation, UntranslatableError, child
from molecule.boomi.values import Values
from molecule.model.naming import http_path

_HINT: Final = "use the `http.listen` trigger and a `respond` step"
_TYPES: Final = {"none", "singledata", "singlejson", "multijson", "singlexml", "multixml"}
_ROUTE_METHODS: Final = {"GET": "GET", "QUERY": "GET", "UPDATE": "PUT", "DELETE": "DELETE"}
_REQUEST_JSON: Final = """\
/* A request's JSON. The listener has taken the body apart if it was declared as a form. */
function($body, $headers) {
  $contains($as_text($headers.`content-type`), "form-")
    ? $error("the request is declared as a form; send Content-Type: application/json")
    : $as_json($body)
}
"""
_CHILDREN: Final = """\
<xsl:stylesheet version="3.0" xmlns:xsl="http://www.w3.org/1999/XSL/Transform">
  <xsl:output method="text"/>
  <xsl:template match="/">
    <xsl:value-of select="serialize(array { */* ! serialize(.) }, map { 'method': 'json' })"/>
  </xsl:template>
</xsl:stylesheet>
"""


@dataclass(frozen=True, slots=True)
class _Endpoint:
    method: str
    path: str
    object_name: str
    input_type: str
    output_type: str
    content_type: str


def start(action: Element, values: Values, process: Component) -> Result:
    """Return the trigger, and the steps that present a request as Boomi does."""
    endpoint, *others = _endpoints(action, values.translation, process)
    if problem := http_path.validation_error(endpoint.path):
        raise UntranslatableError(f"the listener's path {endpoint.path}: {problem}", _HINT)
    if unknown := {endpoint.input_type, endpoint.output_type} - _TYPES:
        raise UntranslatableError(f"the listener's data has the type {min(unknown)}", _HINT)
    trigger: Step = {"type": "http.listen", "method": endpoint.method, "path": endpoint.path}
    if endpoint.output_type == "none":
        trigger["reply"] = "accepted"
    values.review(
        f"the listener is at /in/ENVIRONMENT{endpoint.path} and needs an API token; "
        + (
            "it responds with 202 and the execution's ID"
            if endpoint.output_type == "none"
            else "no result gives `[]`, a failure gives 502, and more than 30 s give 504"
        ),
        "update the callers, or set `auth` and `timeout`",
    )
    items: Items = [
        UntranslatableError(
            f"the process also serves {other.method} {other.path}",
            "write one listener for each route, and `call` the shared steps",
        )
        for other in others
    ]
    items += _request_properties(values, process)
    kind = endpoint.input_type
    if kind != "none":
        values.review(
            "a request may have 1 MiB, and its text must be UTF-8",
            "set the trigger's `max_body`, or the `charset` of the `split` step",
        )
    if kind.endswith("json"):
        parse = function_files.define(values.translation, "request_json", _REQUEST_JSON)
        body = f"{parse}($, $trigger.headers)"
        if kind == "singlejson":
            items.append({"id": "parse", "type": "map", "to": body})
        else:
            items.append({"type": "split", "path": body})
    elif kind == "none":
        if usage.content_readers(process, action):
            items.append({"type": "message", "value": ""})
    else:
        trigger["body"] = "raw"
        if kind == "multixml":
            items.append({"type": "xml.transform", "xslt": _CHILDREN})
            items.append({"type": "split", "path": "$parse($)"})
        elif not wants_bytes(values, action):
            items.append({"type": "split", "format": "text"})
    return Result(items, kind.endswith("json"), not kind.startswith("multi"), trigger)


def response(values: Values, process: Component) -> Items:
    """Return the steps that send the returned documents to the listener's caller."""
    action = process.body.find("shapes/shape/*/connectoraction[@connectorType='wss']")
    if action is None:
        return []
    try:
        endpoint = _endpoints(action, values.translation, process)[0]
    except UntranslatableError:
        return []  # The Start shape has the placeholder.
    kind = endpoint.output_type
    if kind == "none":
        return []
    content_type = endpoint.content_type if kind == "singledata" else ""
    content_type = content_type or {"json": "application/json", "xml": "application/xml"}.get(
        re.sub("single|multi", "", kind), "text/plain"
    )
    step: Step = {"id": "respond", "type": "respond"}
    headers = {"content-type": literal(content_type)}
    assigned = usage.assigned_names(values.translation, process)
    if (status := "dynamicdocument.outstatuscode") in assigned:
        step["status"] = text(f"$or_default({properties.property_path(status)}, 200)")
    custom = sorted(id_ for id_ in assigned if id_.startswith("dynamicdocument.outheader_"))
    for id_ in custom:
        name = id_.partition("_")[2].lower()
        default = quote(content_type) if name == "content-type" else "null"
        headers[name] = text(f"$or_default({properties.property_path(id_)}, {default})")
    step["headers"] = headers
    parse: Items = [] if values.state.parsed else [{"type": "map", "to": "$as_json($)"}]
    if kind == "multijson" and not custom and "status" not in step:
        return parse  # The default response is the list of the returned documents.
    values.review(
        "`respond` sends only its first document, and fails if that exceeds 64 KiB",
        "without that step, the response is a JSON list of all documents, and may be larger",
    )
    if not kind.startswith("multi"):
        is_zipped = process.body.find(".//dataprocess/*[@processtype='4']") is not None
        # An empty response of a service is null, which would be sent as JSON.
        return [step if values.state.parsed or is_zipped else step | {"body": "${$as_text($)}"}]
    returns = {
        shape.get("name") for shape in process.body.findall("*/*[@shapetype='returndocuments']")
    }
    lines = [line for line in process.body.iter("dragpoint") if line.get("toShape") in returns]
    if len(lines) > 1 or process.body.find("*/*[@shapetype='flowcontrol']") is not None:
        reason = "the response lists the documents of several paths or batches"
        return [UntranslatableError(reason, "`combine` them, then `respond`")]
    if kind == "multijson":
        return [*parse, {"type": "combine"}, step]
    records = r'$join($map($, function($xml) { $replace($xml, /^\s*<\?xml[^>]*>\s*/, "") }))'
    root = f"{endpoint.object_name}List"
    body = text(quote(f"<{root}>"), records, quote(f"</{root}>"))
    return [{"type": "combine"}, step | {"body": body}]


def _endpoints(action: Element, translation: Translation, process: Component) -> list[_Endpoint]:
    operation = translation.require(action.get("operationId"), "operation")
    listen = child(operation.body, "Configuration/WebServicesServerListenAction")
    ignore(listen, "requestProfile responseProfile")
    endpoints = []
    for service in translation.components.values():
        for route in service.body.findall("restApi/route") if service.type == "webservice" else ():
            if route.get("processId") == process.id:
                translation.require(service.id, "API Service")
                for description in service.body.iter("metaInfo"):
                    ignore_all(description)
                base = service.body.get("urlPath", "")
                endpoints.append(_endpoint(listen, child(route, "overrides"), base))
    return list(dict.fromkeys(endpoints)) or [_endpoint(listen, Element("overrides"), None)]


def _endpoint(listen: Element, overrides: Element, base: str | None) -> _Endpoint:
    """Return the endpoint of a route below `base`, or else the operation's simple endpoint."""

    def setting(name: str, default: str) -> str:
        inherited = listen.get(name)
        return overrides.get(name) or inherited or default

    name, verb = setting("objectName", ""), listen.get("operationType", "")
    input_type = setting("inputType", "none")
    method = "GET" if input_type == "none" else "POST"
    path = f"{verb.lower()}{name[:1].upper()}{name[1:]}"
    if base is not None:
        path = f"{base}/{name}/{overrides.get('urlPath', '')}"
        method = overrides.get("httpMethod") or _ROUTE_METHODS.get(verb, "POST")
    return _Endpoint(
        method,
        "/" + "/".join(filter(None, path.split("/"))),
        name,
        input_type,
        setting("outputType", "none"),
        setting("contentType", listen.get("responseContentType", "")),
    )


def _request_properties(values: Values, process: Component) -> Items:
    variables, headers = {}, {}
    items: Items = []
    for id_ in sorted(usage.read_names(values.translation, process)):
        variable = id_.removeprefix("process.")
        prefix, _, name = variable.partition("_")
        is_header = prefix in {"dynamicdocument.inheader", "inheader"}
        if variable in {"inuser", "inpath"} or (
            is_header and name.lower() in {"authorization", "cookie"}
        ):
            reason = f"the process reads {variable}, which the listener does not provide"
            items.append(UntranslatableError(reason, "use the trigger's `auth` and `$trigger`"))
        elif variable == "inmethod":
            variables[variable] = "$trigger.method"
        elif is_header:
            headers[f"inheader_{name}"] = f"$trigger.headers.{field_name(name.lower())}"
        elif prefix in {"query", "param"} and name:
            source = f"$trigger.{'query' if prefix == 'query' else 'path'}.{field_name(name)}"
            variables[properties.variable_name(variable)] = source
    if variables:
        items.append({"id": "parameters", "type": "variable.set", "set": variables})
    return items + set_step(headers)

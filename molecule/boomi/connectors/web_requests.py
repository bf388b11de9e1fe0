"""Translate the operations of the HTTP Client and REST Client connectors."""

import re
from collections.abc import Mapping
from http import HTTPStatus
from typing import Final
from xml.etree.ElementTree import Element

from molecule.boomi import function_files, properties
from molecule.boomi.connectors import usage, web_connections
from molecule.boomi.connectors.binary_content import wants_bytes
from molecule.boomi.connectors.call import EMPTY, STEP_HINT, Call, Result, constant, set_step, text
from molecule.boomi.connectors.connection_model import FILL_IN, number_or
from molecule.boomi.jsonata_text import field_name, quote
from molecule.boomi.translation import (
    CREDENTIAL_HINT,
    Items,
    Step,
    UntranslatableError,
    generic_fields,
    is_set,
    refuse_other_options,
)

_READS: Final = frozenset({"GET", "HEAD", "OPTIONS"})
_WITH_BODY: Final = frozenset({"POST", "PUT", "PATCH"})
_SERVER_ERRORS: Final = (500, 502, 503, 504)
_NEEDS_TEXT: Final = frozenset({"connectoraction", "dataprocess", "processcall", "processroute"})
_DETECTED_TYPE: Final = """\
/* The content type of a request that declares none. */
function($document) {(
  $first := $substring($trim($substring($as_text($document), 0, 1000)), 0, 1);
  $first in ["{", "["] ? "application/json" : $first = "<" ? "application/xml" : "text/plain"
)}
"""
_TIMEOUT_MS_MAX: Final = 600_000
_PATH_OF_URL: Final = """\
/* The part of a URL after a connection's base URL, which requests cannot leave. */
function($url, $base) {(
  $base := $replace($require($base, "set the base URL in the environment's values"), /\\/$/, "");
  $url = "" or $substring($url, 0, $length($base)) = $base
    ? $substring($url, $length($base))
    : $error("the URL does not start with " & $base)
)}
"""
_URL_PATH: Final = """\
/* A path with the slash that separates it from the base URL. */
function($path) { $substring($path, 0, 1) in ["", "/", "?"] ? $path : "/" & $path }
"""
_STATUS_MESSAGE: Final = (
    "/* The standard reason phrase of an HTTP status. */\nfunction($status) { $lookup({\n"
    + ",\n".join(f'  "{status.value}": {quote(status.phrase)}' for status in HTTPStatus)
    + "\n}, $string($status)) }\n"
)


def http(call: Call) -> Result:
    options = call.options
    refuse_other_options(
        options.attrib,
        "dataContentType followRedirects methodType returnResponses returnErrors requestProfile "
        "requestProfileType responseProfile responseProfileType",
    )
    if options.find("reflectHeaders/*") is not None:
        raise UntranslatableError("the operation reflects response headers", "use `response: full`")
    if any(id_.startswith("mime.") for id_ in call.values.state.properties):
        raise UntranslatableError("MIME properties set request headers", "write them in `headers`")
    sends, has_parameters = options.tag == "HttpSendAction", bool(call.parameters)
    path = [_value(call, item, "name", "name") for item in options.findall("pathElements/*")]
    headers = {
        item.get("headerName", ""): _value(call, item, "headerName", "headerValue")
        for item in options.findall("requestHeaders/header")
    }
    method, content_type = options.get("methodType", "GET"), options.get("dataContentType")
    is_blank = method in _WITH_BODY and (
        has_parameters or not sends or usage.has_empty_input(call.process, call.action)
    )
    if method in _WITH_BODY and "content-type" not in map(str.lower, headers):
        headers["Content-Type"] = quote(content_type or "text/plain")
    step = request(call, method, path, headers)
    if is_set(options.get("followRedirects")):
        step["follow_redirects"] = True
    items: Items = []
    if is_blank:
        if sends and has_parameters:
            call.values.review(
                "Boomi sends an empty body if the shape has parameters",
                "remove the two steps before the request to send the document",
            )
        items = _empty_body()
    elif method in _WITH_BODY:
        step |= _body(call, headers)
    accepts_errors = is_set(options.get("returnErrors"))
    if sends and not is_set(options.get("returnResponses")) and not accepts_errors:
        step |= {"output": "keep"} if method in _READS else {}
        items.append(step)
        if _catches_server_errors(call, step):
            step |= {"response_format": "text", "output": {"property": "http_response"}}
            items.append(_raise_server_errors(call, step, "$properties.http_response."))
            items += set_step({"http_response": "()"})
        return Result(items, call.values.state.parsed and not is_blank, keeps_count=True)
    result = response(call, step, accepts_errors=accepts_errors)
    result.items[:0] = items
    return result


def rest(call: Call) -> Result:
    refuse_other_options(call.fields, "path followRedirects")
    headers = call.field_map("requestHeaders")
    has_body = call.verb in _WITH_BODY
    is_blank = has_body and usage.has_empty_input(call.process, call.action)
    if has_body and not call.values.state.parsed and "content-type" not in map(str.lower, headers):
        headers["Content-Type"] = (
            '"application/octet-stream"'
            if is_blank or usage.follows_zip(call.process, call.action)
            else function_files.define(call.translation, "content_type", _DETECTED_TYPE) + "($)"
        )
    step = request(call, call.verb, [call.field("path")], headers)
    for name, value in call.field_map("queryParameters").items():
        if value is None or _is_secret(name, value):
            raise UntranslatableError(f"the request's {name} may be a secret", CREDENTIAL_HINT)
        step.setdefault("query", {})[name] = text(value)
    redirects = call.fields.get("followRedirects")
    if is_set(redirects) and (redirects != "STRICT" or call.verb in _READS):
        step["follow_redirects"] = True
    if has_body and not is_blank:
        step |= _body(call, headers)
    result = response(call, step, accepts_errors=call.returns_errors())
    result.items[:0] = _empty_body() if is_blank else []
    return result


def request(call: Call, method: str, path: list[str], headers: Mapping[str, str | None]) -> Step:
    """Return a request without a body. The path's parts and the headers are expressions."""
    if method not in {*_READS, *_WITH_BODY, "DELETE"}:
        raise UntranslatableError(f"the method {method} has no translation", STEP_HINT)
    connection = web_connections.connection(call.component, call.name)
    plain = {}
    for name, value in headers.items():
        if value is not None and not _is_secret(name, value):
            plain[name] = text(value)
        elif "auth" in connection.settings:
            raise UntranslatableError(f"the request's {name} may be a secret", CREDENTIAL_HINT)
        else:
            credential = f"{call.translation.names[call.operation.id]}-header"
            auth = {"type": "api_key", "header": name}
            connection.settings |= {"auth": auth, "credential": credential}
            connection.notes.append(f"the credential is the whole value of the header {name}")
    location = _path(call, path, connection.settings["base_url"])
    step: Step = {"type": "http.request", "connection": call.connect(connection)}
    step |= ({} if method == "GET" else {"method": method}) | location
    if plain:
        step["headers"] = plain
    body = call.component.body
    timeout = generic_fields(body).get("readTimeout") or body.get("readTimeout")
    if timeout_ms := min(number_or(timeout, 0), _TIMEOUT_MS_MAX):
        step["timeout"] = f"{-(-timeout_ms // 1000)}s"
    if method in {"PUT", "DELETE"}:
        # The export does not say whether the target tolerates a repetition.
        step["effect"] = "once"
    return step


def response(call: Call, step: Step, *, accepts_errors: bool) -> Result:
    """Make the response's body the document, and its status and headers properties."""
    tracked = {"meta.base.applicationstatuscode": "$string(status)"}
    if (message := "meta.base.applicationstatusmessage") in call.read_names:
        phrase = function_files.define(call.translation, "status_message", _STATUS_MESSAGE)
        tracked[message] = f"{phrase}(status)"
    assignments = call.track(tracked)
    for item in call.options.findall("responseHeaderMapping/*"):
        name = properties.property_name(f"dynamicdocument.{item.get('targetPropertyName')}")
        assignments[name] = f"headers.{field_name(item.get('headerFieldName', '').lower())}"
    if accepts_errors:
        step["accept_status"] = "any"
    if step.get("method", "GET") not in _READS:
        step["output"] = "replace"
    is_json = call.options.get("responseProfileType", "").lower() == "json"
    parsed = is_json and bool(call.options.get("responseProfile")) and not accepts_errors
    step["response_format"] = "json" if parsed else "text"
    is_binary = call.is_output_used and wants_bytes(call.values, call.action)
    if is_binary:
        step["response_format"], parsed = "bytes", False
    raises = not accepts_errors and _catches_server_errors(call, step)
    if assignments or raises:
        checks = [_raise_server_errors(call, step, "")] if raises else []
        body = {"id": "body", "type": "map", "to": "body" if parsed else "$as_text(body)"}
        items: Items = [step | {"response": "full"}, *checks, *set_step(assignments), body]
        if is_binary:  # An expression sees bytes as base64.
            items.append({"type": "data.decode", "as": "base64"})
        return Result(items, parsed, keeps_count=True)
    items, readers = [step], usage.content_readers(call.process, call.action)
    if not (parsed or is_binary) and any(each.get("shapetype") in _NEEDS_TEXT for each in readers):
        # An empty response is null, which would be written as "null".
        items.append({"id": "empty", "type": "message", "when": "$ = null", "value": ""})
    return Result(items, parsed, keeps_count=True)


def _empty_body() -> Items:
    """Return the steps for zero bytes. An empty string would be sent as a JSON string."""
    return [{"type": "message", "value": ""}, {"type": "data.charset", "write": "utf-8"}]


def _catches_server_errors(call: Call, step: Step) -> bool:
    return call.values.state.in_try and step.get("method", "GET") not in _READS


def _raise_server_errors(call: Call, step: Step, prefix: str) -> Step:
    """Make a write accept the statuses that leave it in doubt, and return the step that fails."""
    call.values.review(
        "a server error reaches the catch as in Boomi, although the write may have had an effect",
        "remove `accept_status` to leave such a request in doubt",
    )
    step |= {"accept_status": list(_SERVER_ERRORS), "response": "full"}
    body = f"$substring($as_text({prefix}body), 0, 1000)"
    if step["response_format"] == "bytes":
        body = f"$base64decode({body})"
    return {
        "id": "failed",
        "type": "raise",
        "when": f"{prefix}status >= 500",
        "code": "DOCUMENT_ERROR",
        "message": f"Code ${{{prefix}status}}: ${{{body}}}",
    }


def _value(call: Call, item: Element, name: str, fixed: str) -> str:
    value = quote(item.get(fixed, ""))
    if not is_set(item.get("isVariable")):
        return value
    if item.get("key") in call.parameters:
        return call.parameter(item.get("key"))
    return call.values.property(f"dynamicdocument.{item.get(name)}")


def _path(call: Call, parts: list[str], base_url: str) -> Step:
    parts = [part for part in parts if part != EMPTY]
    _, separator, query = web_connections.url_of(call.component).partition("?")
    first = constant(parts[0]) if parts else ""
    if not parts:
        parts = [quote(("/" if base_url.endswith("/") else "") + separator + query)]
    elif separator:
        raise UntranslatableError("a path follows the query of the connection's URL", STEP_HINT)
    elif first is None:
        slash = function_files.define(call.translation, "url_path", _URL_PATH)
        parts = [f"{slash}({' & '.join(parts)})"]
    elif not first.startswith("/"):
        parts = ['"/"', *parts]
    if (url := call.setting("url")) != EMPTY:
        value = f"{call.name}_base_url".replace("-", "_")
        call.translation.environment_values[value] = None if FILL_IN in base_url else base_url
        below = function_files.define(call.translation, "path_of_url", _PATH_OF_URL)
        rest_of_url = f"{below}({url}, $environment.values.{field_name(value)})"
        parts = [rest_of_url, *(parts if first != "" else [])]
        call.values.review(
            "a dynamic URL must start with the connection's `base_url`",
            f"set `base_url` and the value {value} to the start that all URLs share",
        )
    path = text(*parts)
    for name in re.findall(r'[?&]([\w.-]+)=(?!\$\{|&|$|" & \$)', path):
        if _is_secret(name, '"value"'):
            raise UntranslatableError(f"the request's {name} may be a secret", CREDENTIAL_HINT)
    is_plain = path.startswith("/") and None not in map(constant, parts)
    return {"path": path} | ({} if is_plain else {"encode_path": False})


def _is_secret(name: str, expression: str) -> bool:
    value = constant(expression)
    is_key = re.search(r"^(sig|code)$|(^|[-_])key$", name.lower())
    return bool(value and (is_key or properties.is_secret(name, value)))


def _body(call: Call, headers: Mapping[str, str | None]) -> Step:
    declared = {name.lower(): value for name, value in headers.items()}
    expression = declared.get("content-type") or '"application/json"'
    content_type, parsed = constant(expression), call.values.state.parsed
    if content_type is None:
        return {"body": text(f'$contains({expression}, "json") ? $as_json($) : $as_text($)')}
    if re.search(r"[/+]json\b", content_type.lower()):
        return {} if parsed else {"body": "${$as_json($)}"}
    return {"body": "${$as_text($)}"} if parsed else {}

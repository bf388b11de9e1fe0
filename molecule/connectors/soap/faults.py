"""Turn a SOAP 1.1 or 1.2 fault into a `StepError` with a class and structured `$error.fault`."""

from collections.abc import Mapping
from contextlib import suppress
from http import HTTPStatus
from typing import Any, Final

from molecule.connectors.soap.xsd.decoding import Decoder, to_xml
from molecule.formats.xml.xsd.model import Element
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError

_SERVER_CODES: Final = ("Server", "Receiver")
_CREDENTIAL_CODES: Final = frozenset(
    {"FailedAuthentication", "InvalidSecurity", "InvalidSecurityToken", "MessageExpired"}
)
_OVERLOADED: Final = (HTTPStatus.TOO_MANY_REQUESTS, HTTPStatus.SERVICE_UNAVAILABLE)
_REASON_LENGTH_MAX: Final = 400
_DETAIL_DEPTH_MAX: Final = 20


def fault_error(
    target: str, fault: Any, declared: Mapping[str, Element], decoder: Decoder, http: StepError
) -> StepError:
    """Return the error for a `Fault` element. `http` is the error for the response's status.

    A server fault may have happened after the operation took effect, so its outcome is unknown. If
    its detail is one of the `declared` elements, however, it is the service's deliberate refusal.
    """
    response: Any = http.facts["response"]
    values = [fault.find("{*}faultcode"), *fault.iterfind("{*}Code//{*}Value")]
    codes = [(one.text or "").strip().rpartition(":")[2] for one in values if one is not None]
    code, *subcodes = ".".join(codes).split(".")
    reason = fault.findtext("{*}faultstring") or fault.findtext("{*}Reason/{*}Text") or ""
    reason = " ".join(reason.split())[:_REASON_LENGTH_MAX]
    details = [*fault.iterfind("{*}detail"), *fault.iterfind("{*}Detail")]
    declared_details = [child for detail in details for child in detail if child.tag in declared]
    error_class, error_code, advice = ErrorClass.PERMANENT, "soap_fault", ""
    is_unauthorized = response["status"] == HTTPStatus.UNAUTHORIZED
    if is_unauthorized or _CREDENTIAL_CODES.intersection((code, *subcodes)):
        error_code, advice = (
            "credential",
            "; check the connection's credentials and the node's clock",
        )
    elif response["status"] in _OVERLOADED:
        error_class = http.error_class
    elif code in _SERVER_CODES and not declared_details:
        error_class = ErrorClass.TRANSIENT_UNKNOWN
    fields: dict[str, Any] = {"code": code, "subcodes": subcodes, "reason": reason}
    fields |= {"detail": None, "value": None, "xml": None}
    if not response["truncated"]:
        fields |= {"detail": _plain(details[0], 0) if details else None, "xml": to_xml(fault)}
        for child in declared_details[:1]:
            with suppress(InvalidConfig, RecursionError):  # `xml` has the same content.
                fields["value"] = decoder.root(child, declared[child.tag])
    return StepError(
        f"{target} -> SOAP fault {'.'.join(codes)[:_REASON_LENGTH_MAX]}: {reason}{advice}",
        error_class=error_class,
        error_code=error_code,
        **{**http.facts, "response": {**response, "fault": fields}},
    )


def _plain(element: Any, depth: int) -> Any:
    """Return an element's text, or its children by local name, with a list for a repeated name."""
    children: dict[str, list[Any]] = {}
    for child in element.iterchildren("*") if depth < _DETAIL_DEPTH_MAX else ():
        children.setdefault(child.tag.rpartition("}")[2], []).append(_plain(child, depth + 1))
    if not children:
        return "".join(element.itertext()).strip()
    return {name: items if len(items) > 1 else items[0] for name, items in children.items()}

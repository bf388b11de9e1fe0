"""The `soap` protocol of connector files: translates a WSDL 1.1 document into operations."""

import re
from typing import Final
from urllib.parse import urlsplit

from molecule.component.config import Config
from molecule.component.imported_api import (
    Api,
    ApiOperation,
    Description,
    ImportResult,
    Input,
    Unsupported,
    operation_name,
    unique_name,
)
from molecule.component.registry import api_protocol
from molecule.component.spec import Field, Spec
from molecule.connectors.soap import wsdl, wsdl_documents
from molecule.connectors.soap.call import SoapCall
from molecule.connectors.soap.xsd.json_schemas import JsonSchemas
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig

_ROOT: Final = re.compile(rb"<(?:[\w.-]{1,40}:)?(?:definitions|description)\s[^>]*/wsdl")
_DETECTION_BYTES: Final = 64 * 1024
_SUMMARY_LENGTH_MAX: Final = 200


@api_protocol("soap")
class SoapProtocol:
    """Imports the operations of every SOAP port.

    A WSDL does not say which operations are safe to repeat, so all of them are `once`.
    """

    connector = "soap"

    def detects(self, content: bytes) -> bool:
        """Return whether the content is XML with the root element of a WSDL."""
        start = (
            content[:_DETECTION_BYTES].replace(b"\0", b"").lstrip(b"\xef\xbb\xbf\xff\xfe \t\r\n")
        )
        return start.startswith(b"<") and _ROOT.search(start) is not None

    def read(self, description: Description) -> ImportResult:
        """Translate a WSDL. An operation of a later port is named `PORT.OPERATION` if needed."""
        documents = wsdl_documents.collect(description)
        definitions = wsdl.load(documents)
        schemas, origin = JsonSchemas(definitions.schemas), ""
        operations: dict[str, ApiOperation] = {}
        unsupported: list[Unsupported] = []
        for port in definitions.ports:
            where = f"service {port.service}, port {port.name}"
            try:
                names = definitions.operation_names(port)
            except InvalidConfig as error:
                unsupported.append(Unsupported(where, error.message))
                continue
            address = urlsplit(port.address)
            if address.scheme in ("http", "https") and not origin:
                origin = f"{address.scheme}://{address.netloc.rpartition('@')[2]}"
            for name in names:
                key = operation_name(name)
                if key in operations:
                    key = unique_name(operation_name(f"{port.name}.{name}"), operations)
                try:
                    operations[key] = _translate(port, definitions.operation(port, name), schemas)
                except InvalidConfig as error:
                    unsupported.append(Unsupported(f"{where}, operation {name}", error.message))
        if not operations:
            reasons = "".join(f"; {one.location}: {one.what}" for one in unsupported[:3])
            raise InvalidConfig(f"the WSDL has no service with a usable SOAP operation{reasons}")
        api = Api(
            operations, schemas.shared, {"documents": documents}, definitions.ports[0].service
        )
        return ImportResult(api, tuple(unsupported), {"base_url": origin} if origin else {})

    def spec(self, api: Api, operation: ApiOperation) -> Spec:
        """Return the options and documentation that all SOAP steps share."""
        del api
        response = Field.choice(
            "Result of the step: the content of the SOAP `body`, or `full` for `{headers, body}`.",
            ("body", "full"),
            default="body",
        )
        nulls = Field.choice(
            "What null sends for an optional element that is nillable: `nil`, which usually "
            "clears the value, or `omit` to leave the element out.",
            ("nil", "omit"),
            default="nil",
        )
        empty_elements = Field.choice(
            "Result for an empty element: `as_null`, or `keep` for an empty string or a map.",
            ("as_null", "keep"),
            default="as_null",
        )
        return Spec(
            summary=operation.summary,
            fields={"response": response, "nulls": nulls, "empty_elements": empty_elements},
            reads_outside=operation.effect is Effect.PURE,
            errors=(
                "`data`: the input does not match the WSDL. `permanent` (`soap_fault`, "
                "`credential`): a client fault, or a fault that the WSDL declares. "
                "`transient.unknown` (`soap_fault`): any other server fault. Responses without a "
                "fault are classified as in `http.request`."
            ),
            across_failover=(
                "A `once` operation is resent only if the step's `verify` check shows that it had "
                "no effect. Other operations are resent."
            ),
        )

    def build(self, api: Api, operation: ApiOperation, config: Config) -> SoapCall:
        """Create the step."""
        return SoapCall(api, operation, config)


def _translate(port: wsdl.Port, operation: wsdl.Operation, schemas: JsonSchemas) -> ApiOperation:
    address = urlsplit(port.address)
    path = address.path if address.path.startswith("/") else "/"
    path += f"?{address.query}" if address.query else ""
    return ApiOperation(
        operation.documentation[:_SUMMARY_LENGTH_MAX] or f"Call {operation.name}.",
        Effect.ONCE,
        {"service": port.service, "port": port.name, "operation": operation.name, "path": path},
        _inputs(operation.request, schemas),
        schemas.of(operation.response.body) if operation.response.body else {},
        (port.name,),
    )


def _inputs(message: wsdl.Message, schemas: JsonSchemas) -> dict[str, Input]:
    inputs = {}
    if message.body is not None:
        schema = schemas.of(message.body)
        reference = schema.get("anyOf", [schema])[0].get("$ref", "")
        shared = schemas.shared.get(reference.rpartition("/")[2])
        is_required = shared is None or "required" in shared
        inputs["body"] = Input(schema, is_required, "Content of the SOAP body.")
    headers = {name: schemas.of(element) for name, element in message.headers.items()}
    inputs["soap_headers"] = Input(
        {"type": "object", "properties": headers},
        description="SOAP headers by part name, or by `{NAMESPACE}NAME` if they are undeclared.",
    )
    return inputs

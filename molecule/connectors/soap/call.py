"""The step that calls one operation of an imported SOAP service."""

import asyncio
from collections.abc import Mapping
from typing import Any, Final

from molecule.component.capabilities import Capabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import DataFlow
from molecule.component.imported_api import Api, ApiOperation
from molecule.component.writes import SENDS
from molecule.connector_base.http.messages import sanitize_path
from molecule.connector_base.http.responses.error_responses import client_status_error
from molecule.connectors.soap import wsdl
from molecule.connectors.soap.connector import Soap
from molecule.connectors.soap.envelope_headers import add_addressing, header_of
from molecule.connectors.soap.faults import fault_error
from molecule.connectors.soap.xsd.decoding import Decoder, as_map, to_xml
from molecule.connectors.soap.xsd.encoding import Encoder
from molecule.expression.expression import data_error
from molecule.formats.http.content_types import ContentType
from molecule.formats.xml.documents import InvalidXml, decode_xml, parse_xml
from molecule.formats.xml.names import import_etree
from molecule.formats.xml.xsd.layout import UNKNOWN
from molecule.formats.xml.xsd.model import XSI, Particle
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import InvalidConfig, StepError

_UNDECLARED_SHOWN_MAX: Final = 5
_ON_LOOP_BYTES_MAX: Final = 64 * 1024


class SoapCall(Capabilities, standard=True):
    """Builds the envelope from JSON, and returns the content of the response's body as JSON."""

    extras = ("http", "soap")

    def __init__(self, api: Api, operation: ApiOperation, config: Config) -> None:
        binding = operation.binding
        definitions = wsdl.load(api.settings["documents"])
        ports = {(port.service, port.name): port for port in definitions.ports}
        port = ports[binding["service"], binding["port"]]
        self._operation = definitions.operation(port, binding["operation"])
        self._schemas = definitions.schemas
        self._encoder = Encoder(self._schemas, omits_nulls=config.text("nulls") == "omit")
        self._keeps_empty = config.text("empty_elements") == "keep"
        self._path = binding["path"]
        self._body = config.optional_template("body") if "body" in config else None
        self._headers = config.optional_template("soap_headers")
        self._is_full = config.text("response") == "full"
        self.writes = SENDS
        self.effect = operation.effect
        self.default_output = "replace" if self._operation.response.body else "keep"
        if self.effect is Effect.PURE:
            self.data_flow = DataFlow(reads_document=False)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request. Credentials are added later, so that they are never stored."""
        body = self._body.value(document, context.names) if self._body else {}
        headers = self._headers.value(document, context.names) if self._headers else {}
        try:
            envelope = self._envelope(body, headers)
        except (InvalidConfig, RecursionError, ValueError) as error:
            raise data_error(f"the input does not match the WSDL: {error}", field="body") from None
        action = self._operation.soap_action
        if self._operation.envelope_namespace == wsdl.SOAP_12:
            parameter = f'; action="{action}"' if action else ""
            http_headers = {"Content-Type": f"application/soap+xml; charset=utf-8{parameter}"}
        else:
            http_headers = {"Content-Type": "text/xml; charset=utf-8", "SOAPAction": f'"{action}"'}
        return Request(
            f"{self._operation.name} at {self._path}",
            {
                "method": "POST",
                "path": sanitize_path(self._path),
                "headers": http_headers,
                "content": _serialize(envelope),
                "redirects": False,
            },
        )

    def _envelope(self, value: Any, headers: Any) -> Any:
        etree, namespace = import_etree(), self._operation.envelope_namespace
        prefixes = {"soap-env": namespace, "xsi": XSI[1:-1]}
        envelope = etree.Element(f"{{{namespace}}}Envelope", nsmap=prefixes)
        body, message = etree.SubElement(envelope, f"{{{namespace}}}Body"), self._operation.request
        if message.body and message.has_several_parts:
            self._encoder.content(body, message.body, value, "body")
        elif message.body:
            self._encoder.element(body, message.body, value, "body")
        self._add_headers(envelope, headers)
        return envelope

    def _add_headers(self, envelope: Any, headers: Any) -> None:
        if not isinstance(headers, dict):
            raise data_error("soap_headers: must be a map", field="soap_headers")
        declared = self._operation.request.headers
        for name, value in headers.items():
            parent = header_of(envelope)
            if name in declared:
                self._encoder.element(parent, declared[name], value, f"soap_headers.{name}")
            elif name.startswith("{"):
                _add_element(parent, name, value)
            else:
                raise data_error(
                    f"soap_headers: the WSDL declares no header {name}; write an undeclared one "
                    f"as {{NAMESPACE}}{name}",
                    field="soap_headers",
                )

    async def perform(self, client: Soap, request: Request, call: CallContext) -> Reply:
        """Send the envelope and return the result. Raises `StepError` for a fault."""
        content = self._finish_envelope(client, request)
        status, headers, received = await client.send({**request.body, "content": content}, call)
        if received is None:
            # The body may be a fault, so the outcome of a write is unknown.
            is_read = self.effect is Effect.PURE
            raise StepError(
                f"the response is larger than {client.response_bytes_max} bytes "
                "(response_bytes_max)",
                error_class=ErrorClass.LIMIT if is_read else ErrorClass.TRANSIENT_UNKNOWN,
                error_code="response_bytes_max",
            )
        response = status, headers, received
        if len(received) > _ON_LOOP_BYTES_MAX:
            return await asyncio.to_thread(self._reply, client, request, response)
        return self._reply(client, request, response)

    def _finish_envelope(self, client: Soap, request: Request) -> bytes:
        envelope = parse_xml(decode_xml(request.body["content"]))
        if action := self._operation.addressing_action:
            add_addressing(envelope, action, client.base_url + request.body["path"])
        client.add_security(envelope)
        return _serialize(envelope)

    def _reply(
        self, client: Soap, request: Request, response: tuple[int, Mapping[str, str], bytes]
    ) -> Reply:
        status, headers, content = response
        is_success, detail = status in range(200, 300), f"{request.target} -> {status}"
        if is_success and not content.strip() and not self._operation.response.body:
            return Reply((self._result({}, None),), detail)
        body, problem = None, "it has no SOAP body"
        try:
            charset = ContentType.parse(headers.get("content-type", "")).charset or ""
            envelope = parse_xml(decode_xml(content, charset))
            import_etree().strip_tags(envelope, import_etree().Comment, import_etree().PI)
            body = envelope.find("{*}Body")
        except InvalidXml as error:
            problem = str(error)
        fault = None if body is None else body.find(f"{body.tag.removesuffix('Body')}Fault")
        if fault is not None or not is_success:
            http = client_status_error(client, request, status, headers, content)
            if fault is None:
                raise http
            raise fault_error(
                request.target, fault, self._operation.faults, Decoder(self._schemas), http
            )
        if body is None:
            raise StepError(
                f"{detail}, but the response is not a SOAP message ({problem}); check base_url",
                error_class=ErrorClass.TRANSIENT_UNKNOWN,
                error_code="unreadable_response",
            )
        return self._parse_result(body, detail)

    def _parse_result(self, body: Any, detail: str) -> Reply:
        decoder = Decoder(self._schemas, self._keeps_empty)
        headers: dict[str, Any] = {}
        try:
            value = self._decode_body(body, decoder)
            header = body.getparent().find("{*}Header")
            if self._is_full and header is not None:
                declared = self._operation.response.headers.items()
                parts = (Particle(element, 0, field_name=name) for name, element in declared)
                headers = decoder.root(header, wsdl.wrapper("Header", parts)) or {}
        except (InvalidConfig, RecursionError) as error:
            detail = f"{detail}, but the response does not match the WSDL: {error}"
            if self.effect is Effect.PURE:
                raise StepError(
                    detail, error_class=ErrorClass.DATA, error_code="unreadable_response"
                ) from None
            # The write has taken effect, so the step must not fail.
            value = to_xml(body)
        if decoder.undeclared:
            names = ", ".join(list(decoder.undeclared)[:_UNDECLARED_SHOWN_MAX])
            detail += f"; the response has content that the WSDL does not declare: {names}"
        return Reply((self._result(headers, value),), detail)

    def _decode_body(self, body: Any, decoder: Decoder) -> Any:
        message, children = self._operation.response, list(body)
        if not children:
            return None
        if message.body is None:
            return {UNKNOWN: decoder.unknown(children)}
        if message.has_several_parts:
            return decoder.root(body, message.body)
        # The name of an RPC response's wrapper is not significant.
        main = next((one for one in children if one.tag == message.body.name), children[0])
        value = decoder.root(main, message.body)
        if others := decoder.unknown([one for one in children if one is not main]):
            value = as_map(value)
            value[UNKNOWN] = [*value.get(UNKNOWN, ()), *others]
        return value

    def _result(self, headers: Any, body: Any) -> Any:
        return {"headers": headers, "body": body} if self._is_full else body


def _serialize(envelope: Any) -> bytes:
    return bytes(import_etree().tostring(envelope, encoding="utf-8", xml_declaration=True))


def _add_element(parent: Any, tag: str, value: Any) -> None:
    """Add a header that the WSDL does not declare. Children inherit its namespace."""
    for item in value if isinstance(value, list) else [value]:
        element = import_etree().SubElement(parent, tag)
        if isinstance(item, dict):
            for name, child in item.items():
                namespace = "" if name.startswith("{") else tag[: tag.index("}") + 1]
                _add_element(element, namespace + name, child)
        elif item is not None:
            element.text = str(item).lower() if isinstance(item, bool) else str(item)

"""Build a SOAP step from a schema, and exchange messages with it without a server."""

import asyncio
from dataclasses import replace
from functools import cache

from lxml import etree

from molecule.component.imported_api import Description
from molecule.definition.imported.components import components_of
from molecule.definition.imported.connector_file import ConnectorFile
from tests.components.builders import REGISTRY, a_context, a_document, a_step

NAMESPACES = (
    'xmlns="urn:t" xmlns:t="urn:t" xmlns:xs="http://www.w3.org/2001/XMLSchema" '
    'xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"'
)
_WSDL = """<definitions xmlns="http://schemas.xmlsoap.org/wsdl/" xmlns:t="urn:t"
    xmlns:soap="http://schemas.xmlsoap.org/wsdl/soap/" targetNamespace="urn:t">
  <types>{}</types>
  <message name="M"><part name="body" element="t:R"/></message>
  <portType name="P">
    <operation name="Echo">
      <input message="t:M"/><output message="t:M"/><fault name="f" message="t:M"/>
    </operation>
  </portType>
  <binding name="B" type="t:P">
    <soap:binding style="document" transport="http://schemas.xmlsoap.org/soap/http"/>
    <operation name="Echo">
      <soap:operation soapAction="echo"/>
      <input><soap:body use="literal"/></input><output><soap:body use="literal"/></output>
    </operation>
  </binding>
  <service name="S">
    <port name="S" binding="t:B"><soap:address location="http://127.0.0.1/s"/></port>
  </service>
</definitions>"""


def a_schema(content, definitions=""):
    """A schema whose element `R` has an anonymous complex type with this content."""
    return (
        '<schema xmlns="http://www.w3.org/2001/XMLSchema" xmlns:t="urn:t" targetNamespace="urn:t" '
        f'elementFormDefault="qualified">{definitions}'
        f'<element name="R"><complexType>{content}</complexType></element></schema>'
    )


def a_wsdl(schema):
    return _WSDL.format(schema).encode()


@cache
def registry_for(schema, **files):
    description = Description(a_wsdl(schema), fetch=lambda name: files[name].encode())
    file = ConnectorFile("soap", REGISTRY.protocols["soap"].read(description).api, {})
    return replace(REGISTRY, steps=REGISTRY.steps | components_of("s", file, REGISTRY))


def an_echo(schema, fields='body: "${$}"', **files):
    text = f"{{type: s.Echo, connection: s, {fields}}}"
    return a_step(text, registry_for(schema, **files)).component


def sent(step, value):
    """The element `R` of the request for a value."""
    content = step.prepare(a_document(value), a_context()).body["content"]
    return etree.fromstring(content).find("{*}Body")[0]


class _Service:
    base_url, response_bytes_max, treat_503_as_definite = "http://127.0.0.1", 2**20, False
    refused_if = None

    def __init__(self, status, content):
        self.response = status, {}, content.encode()

    def add_security(self, envelope):
        pass

    async def send(self, request, call):
        return self.response


def reply_to(step, body, header="", status=200):
    envelope = (
        f'<s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/" {NAMESPACES}>'
        f"<s:Header>{header}</s:Header><s:Body>{body}</s:Body></s:Envelope>"
    )
    request = an_echo(a_schema("")).prepare(a_document({}), a_context())
    return asyncio.run(step.perform(_Service(status, envelope), request, None))


def received(step, children, attributes=""):
    """The result of a response whose element `R` has this content."""
    return reply_to(step, f"<R {attributes}>{children}</R>").values[0]

"""Read the services, ports and operations of collected WSDL 1.1 documents."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final

from molecule.connectors.soap.wsdl_documents import WSDL
from molecule.formats.xml.documents import InvalidXml, parse_xml
from molecule.formats.xml.xsd.model import (
    XS,
    ComplexType,
    Element,
    Group,
    Particle,
    local_name,
    qualify,
)
from molecule.formats.xml.xsd.schema_set import SchemaSet
from molecule.formats.xml.xsd.simple_values import resolve_prefix
from molecule.model.errors import InvalidConfig

SOAP_12: Final = "http://www.w3.org/2003/05/soap-envelope"
_ENVELOPES: Final = {
    "{http://schemas.xmlsoap.org/wsdl/soap/}binding": "http://schemas.xmlsoap.org/soap/envelope/",
    "{http://schemas.xmlsoap.org/wsdl/soap12/}binding": SOAP_12,
}
_ACTIONS: Final = (
    "{http://www.w3.org/2007/05/addressing/metadata}Action",
    "{http://www.w3.org/2006/05/addressing/wsdl}Action",
)


@dataclass(frozen=True)
class Message:
    """The body and the headers of a request or a response."""

    body: Element | None
    headers: Mapping[str, Element]
    """The declared headers by part name."""
    has_several_parts: bool = False
    """Whether `body` describes the `Body` element itself instead of its only child."""


@dataclass(frozen=True)
class Operation:
    """An operation as one port offers it."""

    name: str
    documentation: str
    envelope_namespace: str
    soap_action: str
    addressing_action: str
    request: Message
    response: Message
    faults: Mapping[str, Element]
    """The declared fault details by element name."""


@dataclass(frozen=True)
class Port:
    """A port of a service."""

    service: str
    name: str
    address: str
    node: Any


class Wsdl:
    """The definitions of all documents. Methods raise `InvalidConfig` for a broken definition."""

    def __init__(self, roots: Mapping[str, Any]) -> None:
        self._definitions: dict[tuple[str, str], Any] = {}
        self.ports: list[Port] = []
        schemas = []
        for root in roots.values():
            schemas += root.findall(f"{WSDL}types/{XS}schema")
            for link in root.iterchildren(f"{WSDL}import"):
                target = roots.get(link.get("location"))
                schemas += [target] if target is not None and target.tag == f"{XS}schema" else []
            for node in root.iterchildren(f"{WSDL}message", f"{WSDL}portType", f"{WSDL}binding"):
                name = qualify(root.get("targetNamespace"), node.get("name", ""))
                self._definitions[local_name(node.tag), name] = node
            for node in root.iterfind(f"{WSDL}service/{WSDL}port"):
                address = next((one.get("location", "") for one in node.iter("{*}address")), "")
                service = node.getparent().get("name", "")
                self.ports.append(Port(service, node.get("name", ""), address, node))
        self.schemas = SchemaSet(schemas, roots)

    def operation_names(self, port: Port) -> list[str]:
        """Return the operations of a port."""
        nodes = self._binding(port)[0].iterchildren(f"{WSDL}operation")
        return list(dict.fromkeys(node.get("name", "") for node in nodes))

    def operation(self, port: Port, name: str) -> Operation:
        """Return an operation. The last of several with one name counts."""
        binding, soap = self._binding(port)
        bound = _named(binding, "operation", name)
        abstract = _named(self._referenced("portType", binding, "type"), "operation", name)
        if bound.find(".//{*}body[@use='encoded']") is not None:
            raise InvalidConfig('SOAP encoding (use="encoded") is not supported')
        if bound.find(".//{*}multipartRelated") is not None:
            raise InvalidConfig("MIME attachments are not supported")
        request = abstract.find(f"{WSDL}input")
        if request is None or bound.find("{*}input") is None:
            raise InvalidConfig("the operation has no input message")
        options: Any = next((one.attrib for one in bound.iterchildren("{*}operation")), {})
        is_rpc = options.get("style", soap.get("style")) == "rpc"
        faults = [
            element
            for fault in abstract.iterchildren(f"{WSDL}fault")
            for part in self._referenced("message", fault, "message").iterchildren(f"{WSDL}part")
            if (element := self.schemas.find_element(resolve_prefix(part.get("element", ""), part)))
        ]
        return Operation(
            name,
            " ".join(abstract.findtext(f"{WSDL}documentation", "").split()),
            _ENVELOPES[soap.tag],
            options.get("soapAction", ""),
            next(filter(None, map(request.get, _ACTIONS)), ""),
            self._message(abstract, bound, "input", is_rpc=is_rpc),
            self._message(abstract, bound, "output", is_rpc=is_rpc),
            {element.name: element for element in faults},
        )

    def _binding(self, port: Port) -> tuple[Any, Any]:
        binding = self._referenced("binding", port.node, "binding")
        soap = next(binding.iterchildren(*_ENVELOPES), None)
        if (
            soap is None
            or "http" not in soap.get("transport", "http").lower().rpartition("soap")[2]
        ):
            raise InvalidConfig("the port does not use SOAP over HTTP")
        return binding, soap

    def _referenced(self, kind: str, node: Any, attribute: str) -> Any:
        name = resolve_prefix(node.get(attribute, ""), node)
        if (kind, name) in self._definitions:
            return self._definitions[kind, name]
        # Some generators omit or confuse the prefix.
        for (other_kind, other), definition in self._definitions.items():
            if other_kind == kind and local_name(other) == local_name(name):
                return definition
        raise InvalidConfig(f"the {kind} {name} is not defined")

    def _message(self, abstract: Any, bound: Any, direction: str, *, is_rpc: bool) -> Message:
        use, binding = abstract.find(WSDL + direction), bound.find("{*}" + direction)
        if use is None or binding is None:
            return Message(None, {})
        parts = list(self._referenced("message", use, "message").iterchildren(f"{WSDL}part"))
        headers = {}
        for header in binding.iterchildren("{*}header"):
            part = _named(
                self._referenced("message", header, "message"), "part", header.get("part")
            )
            headers[part.get("name")] = self._part(part)
            parts = [one for one in parts if one is not part]
        body = binding.find("{*}body")
        if body is not None and (selected := body.get("parts", body.get("part"))) is not None:
            parts = [one for one in parts if one.get("name") in selected.split()]
        if body is None or not (parts or (is_rpc and direction == "input")):
            return Message(None, headers)
        if is_rpc:
            name = qualify(body.get("namespace"), abstract.get("name"))
            particles = (Particle(self._part(part)) for part in parts)
            return Message(wrapper(name, particles), headers)
        if len(parts) == 1:
            return Message(self._part(parts[0]), headers)
        particles = (Particle(self._part(part), field_name=part.get("name")) for part in parts)
        return Message(wrapper("Body", particles), headers, has_several_parts=True)

    def _part(self, part: Any) -> Element:
        attribute = "element" if part.get("element") else "type"
        name = resolve_prefix(part.get(attribute, ""), part)
        for candidate in (name, qualify(part.getroottree().getroot().get("targetNamespace"), name)):
            if attribute == "element" and (element := self.schemas.find_element(candidate)):
                return element
            if attribute == "type" and (declared := self.schemas.find_type(candidate)):
                return Element(part.get("name", ""), lambda: declared)
        raise InvalidConfig(
            f"invalid part {part.get('name')}: the {attribute} {name} is not defined; if another "
            "schema defines it, give the import of that schema a schemaLocation"
        )


def wrapper(name: str, particles: Iterator[Particle]) -> Element:
    """Return an element that has the parts of a message as its children."""
    content = ComplexType("", Particle(Group("sequence", tuple(particles))))
    return Element(name, lambda: content)


def _named(parent: Any, kind: str, name: str) -> Any:
    nodes = [one for one in parent.iterchildren(WSDL + kind) if one.get("name") == name]
    if not nodes:
        raise InvalidConfig(f"{local_name(parent.tag)} {parent.get('name')} has no {kind} {name}")
    return nodes[-1]


def load(documents: Mapping[str, str]) -> Wsdl:
    """Return the model of collected documents. Raises `InvalidConfig`."""
    return _load(tuple(documents.items()))


@lru_cache(maxsize=16)
def _load(documents: tuple[tuple[str, str], ...]) -> Wsdl:
    try:
        return Wsdl({name: parse_xml(text) for name, text in documents})
    except InvalidXml as error:
        raise InvalidConfig(f"the WSDL is invalid: {error}") from None

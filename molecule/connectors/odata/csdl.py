"""Parse the `$metadata` XML of OData v2 and v4, and describe its types as JSON Schemas."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from molecule.component.imported_api import SCHEMA_PREFIX, Unsupported
from molecule.connectors.odata.values import ETAG, TYPE_NAMES
from molecule.formats.xml.names import import_etree
from molecule.model.errors import InvalidConfig, StepError

SAP: Final = "{http://www.sap.com/Protocols/SAPData}"
EDM_KEYWORD: Final = "x-edm"
"""The schema keyword that holds a property's EDM type."""
Element = Any
_COLLECTION: Final = re.compile(r"Collection\((.*)\)")
_LINKED_TYPES_MAX: Final = 200
"""Beyond this many entity types, navigation properties are untyped. In a model such as that of
Dynamics, one operation would otherwise reach every type and put it into each process version.
"""
_JSON_TYPES: Final = {
    **dict.fromkeys(("Byte", "SByte", "Int16", "Int32"), ("integer",)),
    **dict.fromkeys(("Decimal", "Double", "Single"), ("number", "string")),
    "Int64": ("integer", "string"),
    "Boolean": ("boolean",),
}


class Model:
    """The named elements of a metadata document, and the schemas that were requested so far."""

    def __init__(self, content: bytes) -> None:
        root = _parse(content)
        self.version = 4 if root.get("Version", "").startswith("4") else 2
        self.schemas: dict[str, Any] = {}
        self.unsupported: list[Unsupported] = []
        self.namespaces = list(root.iterfind("{*}DataServices/{*}Schema"))
        self._aliases = {one.get("Alias"): one.get("Namespace") for one in self.namespaces}
        self._elements = {
            f"{namespace.get('Namespace')}.{element.get('Name')}": element
            for namespace in self.namespaces
            for element in namespace
            if tag(element).endswith(("Type", "TypeDefinition", "Association"))
        }
        self._annotations: dict[str, list[Element]] = {}
        for group in self.all("Annotations"):
            self._annotations.setdefault(self.qualified(group.get("Target", "")), []).extend(group)
        self._pending: list[str] = []
        self._has_typed_links = len(list(self.all("EntityType"))) <= _LINKED_TYPES_MAX
        if not self._has_typed_links:
            what = f"over {_LINKED_TYPES_MAX} entity types, so navigation properties are untyped"
            self.report(self.namespaces[0], what)

    def all(self, name: str) -> Iterator[Element]:
        """Yield the top-level elements with this tag, in all namespaces."""
        for namespace in self.namespaces:
            yield from children(namespace, name)

    def qualified(self, name: str) -> str:
        """Return a name with its alias replaced by the namespace."""
        head, slash, rest = name.partition("/")
        prefix, _, local = head.rpartition(".")
        return f"{self._aliases.get(prefix, prefix)}.{local}{slash}{rest}"

    def report(self, element: Element, what: str) -> None:
        """Record that a construct was skipped or simplified."""
        name = element.get("Name") or element.get("Namespace", "")
        self.unsupported.append(
            Unsupported(f"line {element.sourceline}, {tag(element)} {name}", what)
        )

    def annotation(self, element: Element, term: str) -> Element | None:
        """Return the annotation of an entity set or property, given inline or separately."""
        parent = element.getparent()
        target = f"{parent.getparent().get('Namespace')}.{parent.get('Name')}/{element.get('Name')}"
        candidates = (*children(element, "Annotation"), *self._annotations.get(target, ()))
        return next((one for one in candidates if one.get("Term", "").endswith(f".{term}")), None)

    def lineage(self, type_name: str) -> list[Element]:
        """Return a type after its base types, or nothing if the document does not define it."""
        types: list[Element] = []
        while (element := self._elements.get(self.qualified(type_name))) is not None:
            if element in types:
                raise InvalidConfig(f"line {element.sourceline}: {type_name} inherits from itself")
            types.insert(0, element)
            type_name = element.get("BaseType", "")
        return types

    def key_properties(self, type_name: str) -> list[Element]:
        """Return the elements of an entity type's key properties."""
        types = self.lineage(type_name)
        properties = {one.get("Name"): one for each in types for one in children(each, "Property")}
        names = [
            ref.get("Name") for each in types for ref in each.iterfind("{*}Key/{*}PropertyRef")
        ]
        return [properties[name] for name in names] if set(names) <= properties.keys() else []

    def schema(self, type_name: str, where: Element) -> dict[str, Any]:
        """Return the schema of a type. A structured type is a reference, see `finish`."""
        if collection := _COLLECTION.fullmatch(type_name):
            return {"type": "array", "items": self.schema(collection[1].strip("()"), where)}
        name = self.qualified(type_name)
        element = self._elements.get(name)
        if element is not None and tag(element) == "EnumType":
            members = [member.get("Name") for member in children(element, "Member")]
            return {"type": "string"} if element.get("IsFlags") == "true" else {"enum": members}
        if element is not None and tag(element) != "TypeDefinition":
            if name not in self.schemas:
                self.schemas[name] = {}
                self._pending.append(name)
            return {"$ref": SCHEMA_PREFIX + name}
        edm = (name if element is None else element.get("UnderlyingType", "")).removeprefix("Edm.")
        if edm not in TYPE_NAMES and edm != "Binary":
            self.report(where, f"the type {type_name} is unknown or unsupported, so it is untyped")
            return {}
        types = _JSON_TYPES.get(edm, ("string",))
        schema: dict[str, Any] = {"type": list(types) if len(types) > 1 else types[0]}
        return schema if edm == "Binary" else {**schema, EDM_KEYWORD: edm}

    def property_schema(self, element: Element) -> dict[str, Any]:
        """Return the schema of a property or parameter, with its facets and label."""
        schema = self.schema(element.get("Type", ""), element)
        if element.get("Nullable") != "false":
            if "type" in schema:
                types = schema["type"]
                schema["type"] = [*([types] if isinstance(types, str) else types), "null"]
            elif "enum" in schema:
                schema["enum"].append(None)
        length = element.get("MaxLength", "")
        if length.isdecimal() and schema.get(EDM_KEYWORD) == "String":
            schema["maxLength"] = int(length[:12])
        label = element.get(f"{SAP}label")
        return {**schema, "description": label} if label else schema

    def finish(self) -> dict[str, Any]:
        """Return the schemas of all structured types that have been referred to."""
        while self._pending:
            name = self._pending.pop()
            self.schemas[name] = self._structure(self.lineage(name))
        return self.schemas

    def _structure(self, types: list[Element]) -> dict[str, Any]:
        properties: dict[str, Any] = {}
        for element in types:
            for one in children(element, "Property"):
                properties[one.get("Name", "")] = self.property_schema(one)
            for one in children(element, "NavigationProperty"):
                properties[one.get("Name", "")] = self._navigation_schema(one)
        if tag(types[-1]) == "EntityType":
            properties[ETAG] = {"type": "string"}
        schema = {"type": "object", "properties": properties}
        if any(element.get("OpenType") == "true" for element in types):
            return schema
        # Annotations such as `owner@odata.bind` are allowed next to the properties.
        return {**schema, "patternProperties": {"@": {}}, "additionalProperties": False}

    def _navigation_schema(self, element: Element) -> dict[str, Any]:
        if not self._has_typed_links:
            return {}
        if self.version == 4:
            return self.schema(element.get("Type", ""), element)
        association = self._elements.get(self.qualified(element.get("Relationship", "")))
        for end in children(association, "End") if association is not None else ():
            if end.get("Role") == element.get("ToRole"):
                type_name = end.get("Type", "")
                if end.get("Multiplicity") != "*":
                    return self.schema(type_name, element)
                # A request may also put the list into a `results` envelope.
                items = self.schema(f"Collection({type_name})", element)
                return {**items, "type": ["array", "object"], "properties": {"results": items}}
        self.report(element, "its association is not defined, so it is untyped")
        return {}


@dataclass(frozen=True, slots=True)
class SchemaTypes:
    """Looks up EDM types in an operation's schemas, which may be cyclic."""

    properties: Mapping[str, Any]
    shared: Mapping[str, Any]

    def get(self, path: str, default: str, /) -> str:
        """Return the EDM type at a path such as `to_Item/NetAmount`."""
        schema: Mapping[str, Any] = {"properties": self.properties}
        for name in path.split("/"):
            schema = resolve(schema.get("properties", {}).get(name, {}), self.shared)
        return str(schema.get(EDM_KEYWORD, default))


def entity_properties(content: bytes, entity_set: str) -> tuple[set[str], dict[str, str]]:
    """Return an entity set's properties, and the types of those that version 2 sends as strings.

    There are no properties if the metadata does not determine all of them.
    """
    try:
        model = Model(content)
        sets = (one for each in model.all("EntityContainer") for one in children(each, "EntitySet"))
        type_name = next(
            (one.get("EntityType", "") for one in sets if one.get("Name") == entity_set), ""
        )
        types = model.lineage(type_name)
    except InvalidConfig:
        return set(), {}
    properties = [one for each in types for one in each if tag(one).endswith("Property")]
    quoted = {
        one.get("Name"): one.get("Type").removeprefix("Edm.")
        for one in properties
        if model.version == 2 and one.get("Type") in ("Edm.Decimal", "Edm.Int64")
    }
    if not types or types[0].get("BaseType") or any(one.get("OpenType") == "true" for one in types):
        return set(), quoted
    return {one.get("Name") for one in properties}, quoted


def resolve(schema: Mapping[str, Any], shared: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the schema of a value, or of a list's items, after following its reference."""
    item = schema.get("items", schema)
    resolved: Mapping[str, Any] = shared.get(item.get("$ref", "").removeprefix(SCHEMA_PREFIX), item)
    return resolved


def tag(element: Element) -> str:
    """Return an element's tag without its namespace."""
    return str(element.tag).rpartition("}")[2]


def children(element: Element, name: str) -> Iterator[Element]:
    """Return the child elements with this tag, in any XML namespace."""
    found: Iterator[Element] = element.iterchildren(f"{{*}}{name}")
    return found


def _parse(content: bytes) -> Element:
    try:
        etree = import_etree()
    except StepError as error:
        raise InvalidConfig(error.message) from None
    parser = etree.XMLParser(
        resolve_entities=False, no_network=True, load_dtd=False, remove_comments=True
    )
    try:
        root = etree.fromstring(content.lstrip(), parser)
    except etree.XMLSyntaxError as error:
        raise InvalidConfig(f"the metadata is not well-formed XML: {error.msg}") from None
    if root.getroottree().docinfo.doctype:
        raise InvalidConfig("the metadata has a DOCTYPE, which OData does not use; remove it")
    if tag(root) != "Edmx" or root.find("{*}DataServices/{*}Schema") is None:
        raise InvalidConfig("the document has no Edmx schema; use the service's $metadata")
    return root

"""Read Boomi profiles: where each element is in a document, and how the document is parsed."""

from typing import Final
from xml.etree.ElementTree import Element

from molecule.boomi import record_profiles
from molecule.boomi.export_reader import Component
from molecule.boomi.profile_model import FORMAT_HINT, FieldPath, Node, Profile
from molecule.boomi.sql import select_list
from molecule.boomi.translation import UntranslatableError, child, is_set

__all__ = ["FieldPath", "Node", "Profile", "read"]

_ASSUMED: Final = frozenset(
    {
        ("version", "2"),
        ("encoding", "utf8"),
        ("implicitElementOrdering", "true"),
        ("parseRespectMaxOccurs", "true"),
    }
)


def read(component: Component, *, for_writing: bool = False) -> Profile:
    """Return the elements of a JSON, XML, flat file, EDI or database profile."""
    body = component.body
    match component.type:
        case "profile.json":
            profile = Profile(component.name, "json")
            root = child(body, "DataElements/JSONRootValue")
            _read_json(profile, root, ())
            if root.get("rootLoopingOption") == "unique":
                profile.unique.add(())
        case "profile.xml":
            profile = _XmlReader(component).read()
        case "profile.flatfile":
            profile = record_profiles.read_flat_file(component, for_writing=for_writing)
        case "profile.edi":
            profile = record_profiles.read_edi(component)
        case "profile.db":
            profile = Profile(component.name, "rows")
            for element in body.iter():
                if element.tag in {"DatabaseElement", "DBCondition", "DBParameter"}:
                    profile.add(element, (element.get("name", ""),))
            for statement in body.findall(".//DBStatement[@statementType='select']"):
                if not for_writing:
                    _read_select(profile, statement)
            for element in body.findall(".//DBStatement[@statementType='spread']/DBFields/*"):
                column = element.get("name", "").removeprefix("@")
                profile.add(element, (column,), column)
        case _:
            raise UntranslatableError(f"{component.name} is a {component.type}", FORMAT_HINT)
    profile.instances = {item.get("listKey", ""): item for item in body.findall("tagLists/TagList")}
    _read_neutral_settings(body)
    return profile


def _read_neutral_settings(body: Element) -> None:
    """Keep schema definitions, import settings and assumed values out of the report."""
    for path in ("Namespaces", "GeneratorConfig", "*/GeneratorConfig", ".//Qualifier"):
        for parent in body.findall(path):
            for element in parent.iter():
                for name in element.attrib:
                    element.get(name)
    for element in [body, *body.findall("ProfileProperties/XMLOptions")]:
        for name, _ in _ASSUMED.intersection(element.items()):
            element.get(name)


def _read_select(profile: Profile, statement: Element) -> None:
    """Bind the fields to columns by position, as Boomi does. Their names are only labels."""
    columns = iter(select_list.column_names(statement.findtext("sql", "")))
    for position, element in enumerate(statement.findall("DBFields/DatabaseElement"), 1):
        if column := next(columns, None):
            profile.add(element, (column,), column)
        else:
            profile.refusals[element.get("key")] = UntranslatableError(
                f"column {position} of the query in {profile.name} has no name of its own",
                "list the columns in the query, give each a distinct alias, and import again",
            )


def _read_json(profile: Profile, element: Element, path: FieldPath) -> None:
    profile.add(element, path)
    for entry in element.findall("JSONObject/JSONObjectEntry"):
        _read_json(profile, entry, (*path, entry.get("name", "")))
    for array in element.findall("JSONArray"):
        if array.get("elementType", "repeating") == "repeating":
            for item in array.findall("JSONArrayElement"):
                _read_json(profile, item, (*path, None))


class _XmlReader:
    def __init__(self, component: Component) -> None:
        self._body = component.body
        self._profile = Profile(component.name, "xml")
        self._declared = {item.get("key"): item for item in self._body.findall("Namespaces/*")}
        # An element with instance identifiers occurs once for each of them.
        self._tagged = {item.get("elementKey") for item in self._body.findall("tagLists/TagList")}
        self._prefixes: dict[str, str] = {}
        options = self._body.findall("ProfileProperties/XMLOptions")
        self._writes_empty = any(is_set(item.get("respectMinOccurs")) for item in options)

    def read(self) -> Profile:
        root, layout = child(self._body, "DataElements/XMLElement"), self._profile.layout
        layout["record"] = self._name(root)
        for name in ("minOccurs", "maxOccurs"):
            root.get(name)  # A document has one root.
        if root.get("loopingOption") == "unique":
            self._profile.unique.add(())
        self._element(root, layout["record"], ())
        if self._prefixes:
            layout["namespaces"] = {prefix: uri for uri, prefix in self._prefixes.items()}
        return self._profile

    def _element(self, element: Element, own_name: str, path: FieldPath) -> None:
        profile = self._profile
        profile.add(element, (*path, "_"))
        for name in ("typeKey", "typeName", "typeNamespace"):
            element.get(name)  # The type's elements are repeated below the element.
        for inner in element:
            if inner.tag not in {"XMLElement", "XMLAttribute"}:
                continue
            if any("Constraint" in item.tag and (len(item) or item.items()) for item in inner):
                continue  # A legacy constraint selects an occurrence, and its XML is undocumented.
            name = self._name(inner)
            if inner.tag == "XMLAttribute" or inner.get("isNode") == "false":
                name, is_required = f"_{name}", is_set(inner.get("required"))
                profile.add(inner, (*path, name))
            else:
                name = f":{name}" if name.startswith("_") else name
                is_required = is_set(inner.get("minOccurs")) and self._writes_empty
                if name not in (siblings := profile.order.setdefault(own_name, [])):
                    siblings.append(name)
                repeats = inner.get("maxOccurs", "1") != "1" or inner.get("key", "") in self._tagged
                if inner.get("loopingOption", "unique") == "unique" and repeats:
                    profile.unique.add((*path, name, None))
                self._element(inner, name, (*path, name, None) if repeats else (*path, name))
            if is_required:
                profile.required.setdefault(path, []).append(name)

    def _name(self, element: Element) -> str:
        name, key = element.get("name", ""), element.get("useNamespace", "-1")
        if key == "-1" or (key not in self._declared and not is_set(key)):
            return name
        if key not in self._declared:
            reason = f"{self._profile.name} does not declare the namespace of {name}"
            raise UntranslatableError(reason, "export the profile's current version")
        declared = self._declared[key]
        uri = declared.get("uri", declared.get("name", ""))
        if uri == "http://www.w3.org/XML/1998/namespace":
            return f"xml:{name}"
        if uri not in self._prefixes:
            prefix = declared.get("prefix") or "ns"
            while prefix in self._prefixes.values():
                prefix += "x"
            self._prefixes[uri] = prefix
        return f"{self._prefixes[uri]}:{name}"

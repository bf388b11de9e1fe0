"""Import the elements of a Boomi JSON, XML, flat file or database profile."""

from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Final

from molecule.boomi import export_reader, profiles
from molecule.boomi.profile_model import Node, Profile
from molecule.boomi.translation import UntranslatableError
from molecule.definition.imported import file_writer
from molecule.design.schemas.inputs import ImportRequest, Translation, choose
from molecule.formats.schemas import field_lists
from molecule.formats.schemas.sources import FOLDER
from molecule.model.errors import InvalidConfig
from molecule.model.types import shapes
from molecule.model.types.field_types import Family
from molecule.model.types.shapes import Shape

_DATES: Final = {"yyyy-MM-dd": Family.DATE, "yyyy-MM-dd'T'HH:mm:ss": Family.TIMESTAMP}
_XML_NAMESPACE: Final = "http://www.w3.org/XML/1998/namespace"


@dataclass(slots=True)
class _Branch:
    node: Node | None = None
    children: dict[str, _Branch] = field(default_factory=dict)
    items: _Branch | None = None


def translate(request: ImportRequest) -> Translation:
    """Return the fields of the selected profile."""
    profile, root = _read(request), _Branch()
    for node in profile.nodes.values():
        branch = root
        for name in node.path:
            if name is None:
                branch.items = branch.items or _Branch()
                branch = branch.items
            else:
                branch = branch.children.setdefault(name, _Branch())
        branch.node = node
    converter = _Converter(profile)
    shape = converter.xml_root(root) if profile.format == "xml" else converter.plain(root)
    notes = [*converter.notes, *(refusal.reason for refusal in profile.refusals.values())]
    if profile.is_table and profile.layout:
        # A schema gives the numbers their type, so the reader decides their notation.
        settings = {k: v for k, v in profile.reading_layout.items() if k != "decimal"}
        layout = file_writer.flow(settings)
        notes.append(f"read the files with format: {profile.format} and layout: {layout}")
    return Translation(field_lists.to_data(replace(shape, description=profile.name)), notes=notes)


def _read(request: ImportRequest) -> Profile:
    files = [(path.removeprefix(FOLDER), request.files[path]) for path in request.paths]
    try:
        components, _ = export_reader.parse_export(Path(files[0][0]), files)
        found = [one for one in components if one.type.startswith("profile.")]
        names = [one.name for one in found]
        by_name = {one.name + f" ({one.id})" * (names.count(one.name) > 1): one for one in found}
        profile = profiles.read(by_name[choose("select", request.select, by_name, "profile")])
    except export_reader.ExportError as error:
        raise InvalidConfig("; ".join(filter(None, (str(error), error.why, error.hint)))) from None
    except UntranslatableError as error:
        raise InvalidConfig(f"{error.reason}; {error.suggestion}") from None
    if profile.format in ("edi", "records"):
        raise InvalidConfig(
            f"{profile.name} has several record types; translate the process that uses it with "
            "`molecule import boomi`"
        )
    return profile


class _Converter:
    def __init__(self, profile: Profile) -> None:
        self._profile = profile
        self._prefixes = profile.layout.get("namespaces", {})
        self.notes: list[str] = []

    def plain(self, branch: _Branch) -> Shape:
        if branch.items is not None:
            return shapes.list_of(self.plain(branch.items))
        if branch.children:
            return shapes.object_of({key: self.plain(one) for key, one in branch.children.items()})
        return shapes.scalar(self._family(branch.node)) if branch.node else shapes.UNKNOWN

    def _family(self, node: Node) -> Family:
        is_plain = not (node.implied_decimals or node.is_signed or node.mask.strip("#0."))
        if node.data_type == "number" and is_plain:
            return Family.DECIMAL
        if node.data_type == "datetime" and node.mask in _DATES:
            return _DATES[node.mask]
        if node.data_type in ("number", "datetime"):
            path = ".".join(name for name in node.path if name and name != "_")
            self.notes.append(f"{path} stays text, because it has its own {node.data_type} format")
        return Family.BOOLEAN if node.data_type == "boolean" else Family.TEXT

    def xml_root(self, root: _Branch) -> Shape:
        name, namespace = self._split(self._profile.layout["record"])
        xml = {"record": name, "namespace": namespace, "prefixes": self._prefixes}
        return _annotated(self._element(root, namespace), {k: v for k, v in xml.items() if v})

    def _element(self, branch: _Branch, inherited: str) -> Shape:
        fields: dict[str, Shape] = {}
        for key, child in branch.children.items():
            if not key.startswith("_"):
                fields |= self._child(key, child, inherited)
            elif key != "_" or all(other.startswith("_") for other in branch.children):
                name, namespace = self._split(key[1:])
                xml = {"namespace": namespace} if namespace else {}
                fields[f"_{name}"] = _annotated(self.plain(child), xml)
        return shapes.object_of(fields)

    def _child(self, key: str, branch: _Branch, inherited: str) -> dict[str, Shape]:
        name, namespace = self._split(key)
        xml = {} if namespace == inherited else {"namespace": namespace}
        shape = self._element(branch.items or branch, namespace)
        if branch.items is not None:
            items = shape.fields["_"] if list(shape.fields) == ["_"] else shape
            return {name: _annotated(shapes.list_of(items), xml)}
        if "_" not in shape.fields:
            return {name: _annotated(shape, xml)}
        attributes = {
            name + own: _annotated(one, {"of": name, "name": own[1:]})
            for own, one in shape.fields.items()
            if own != "_"
        }
        return {name: _annotated(shape.fields["_"], xml), **attributes}

    def _split(self, qualified: str) -> tuple[str, str]:
        prefix, _, name = qualified.rpartition(":")
        return name, _XML_NAMESPACE if prefix == "xml" else self._prefixes.get(prefix, "")


def _annotated(shape: Shape, xml: dict[str, Any]) -> Shape:
    merged = shape.annotations.get("xml", {}) | xml
    return replace(shape, annotations={"xml": merged}) if merged else shape

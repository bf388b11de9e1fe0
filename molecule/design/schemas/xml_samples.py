"""Infer the shape of XML records from sample documents."""

from collections import Counter
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from graphlib import CycleError, TopologicalSorter
from typing import Any

from molecule.formats.schemas import shape_limits
from molecule.formats.xml.documents import InvalidXml, decode_xml, parse_xml
from molecule.formats.xml.names import TEXT, import_etree
from molecule.formats.xml.xsd.model import XSI, local_name, namespace_of
from molecule.model.errors import InvalidConfig
from molecule.model.types.shapes import Shape, list_of, object_of

InferScalar = Callable[[Sequence[str], tuple[str, ...]], Shape]
"""Returns the shape of the texts at a path."""


def shape_of_xml(
    samples: Sequence[bytes], record: str, lists: Collection[str], infer: InferScalar
) -> Shape:
    """Return the shape of the `record` elements. Raises `InvalidConfig`.

    `lists` names the elements that can repeat, although no sample shows it.
    """
    try:
        roots = [parse_xml(decode_xml(sample)) for sample in samples]
    except InvalidXml as error:
        raise InvalidConfig(str(error)) from None
    for root in roots:
        import_etree().strip_tags(root, import_etree().Comment, import_etree().PI)
    elements = _selected(roots, record) if record else _records(roots)
    paths = sorted(set(map(_path, elements)))
    if len(paths) != 1:
        problem = f"have different records: {', '.join(paths)}" if paths else f"lack {record}"
        raise InvalidConfig(f"the samples {problem}; select the path of one element")
    namespace = namespace_of(elements[0].tag)
    ancestors = [one.tag for one in elements[0].iterancestors()][::-1]
    settings = {
        "record": paths[0],
        "namespace": namespace,
        "prefixes": {one.prefix: namespace_of(one.tag) for one in elements[0].iter() if one.prefix},
        "ancestors": ancestors if set(map(namespace_of, ancestors)) - {namespace} else [],
    }
    shape = object_of(_Inference(lists, infer).fields(elements, ()), nullable=False)
    return _annotated(shape, {key: value for key, value in settings.items() if value})


def _path(element: Any) -> str:
    return "/".join(local_name(one.tag) for one in [element, *element.iterancestors()][::-1])


def _selected(roots: list[Any], record: str) -> list[Any]:
    named = (one for root in roots for one in root.iter(f"{{*}}{record.rpartition('/')[2]}"))
    return [one for one in named if "/" not in record or _path(one) == record]


def _records(roots: list[Any]) -> list[Any]:
    """Return the roots, or their children if a root is nothing but a list of records."""
    children = [child for root in roots for child in root]
    if len({child.tag for child in children}) != 1 or any(map(_attributes, roots)):
        return roots
    is_plural = roots[0].tag.lower() in (f"{children[0].tag.lower()}{end}" for end in ("s", "list"))
    has_fields = any(len(child) or _attributes(child) for child in children)
    return children if has_fields and (is_plural or len(children) > len(roots)) else roots


def _attributes(element: Any) -> list[str]:
    return [tag for tag in element.attrib if not tag.startswith(XSI)]


@dataclass(frozen=True)
class _Inference:
    lists: Collection[str]
    infer: InferScalar

    def fields(self, elements: list[Any], path: tuple[str, ...]) -> dict[str, Shape]:
        """Return the fields of all occurrences of one element."""
        if len(path) > shape_limits.DEPTH_MAX:
            raise InvalidConfig(shape_limits.TOO_DEEP)
        fields: dict[str, Shape] = {}
        tags, texts = _child_tags(elements), [(one.text or "").strip() for one in elements]
        attributes = dict.fromkeys(tag for one in elements for tag in _attributes(one))
        if not tags and (any(texts) or not attributes):
            fields[TEXT] = self.infer(texts, path)
        for tag in attributes:
            shape = self.infer([one.get(tag, "") for one in elements], (*path, local_name(tag)))
            _put(fields, f"_{local_name(tag)}", tag, _in_namespace(shape, tag, ""))
        for tag, (children, repeats) in tags.items():
            name = local_name(tag)
            is_list = repeats or name in self.lists
            shape, siblings = self._element(children, (*path, name), is_list=is_list)
            shape = _in_namespace(shape, tag, namespace_of(elements[0].tag))
            owner = _put(fields, f":{name}" if name.startswith("_") else name, tag, shape)
            for key, one in siblings.items():
                _put(fields, owner + key, key[1:], _annotated(one, {"of": owner}))
        return fields

    def _element(
        self, elements: list[Any], path: tuple[str, ...], *, is_list: bool
    ) -> tuple[Shape, dict[str, Shape]]:
        """Return the shape of an element, and the attributes that become its siblings."""
        fields = self.fields(elements, path)
        shape, siblings = object_of(fields), {}
        if TEXT not in fields and any(one.xpath("text()[normalize-space()]") for one in elements):
            shape = _annotated(Shape(), {"markup": True})
        elif TEXT in fields and (len(fields) == 1 or not is_list):
            shape, siblings = fields.pop(TEXT), fields
        if any(one.get(f"{XSI}nil") for one in elements):
            shape = _annotated(shape, {"nillable": True})
        return list_of(shape) if is_list else shape, siblings


def _child_tags(elements: list[Any]) -> dict[str, tuple[list[Any], bool]]:
    """Return the children by tag in an order that suits all samples, and whether each repeats."""
    children: dict[str, list[Any]] = {}
    before: dict[str, set[str]] = {}
    repeated = set()
    for element in elements:
        counts = Counter(child.tag for child in element)
        repeated |= {tag for tag, count in counts.items() if count > 1}
        for earlier, tag in zip((None, *counts), counts, strict=False):
            before.setdefault(tag, set()).update([earlier] if earlier else [])
        for child in element:
            children.setdefault(child.tag, []).append(child)
    try:
        order = list(TopologicalSorter(before).static_order())
    except CycleError:
        order = list(children)
    return {tag: (children[tag], tag in repeated) for tag in order}


def _put(fields: dict[str, Shape], name: str, tag: str, shape: Shape) -> str:
    while name in fields:
        name, shape = f"{name}_", _annotated(shape, {"name": local_name(tag)})
    fields[name] = shape
    return name


def _in_namespace(shape: Shape, tag: str, inherited: str) -> Shape:
    namespace = namespace_of(tag)
    return shape if namespace == inherited else _annotated(shape, {"namespace": namespace})


def _annotated(shape: Shape, settings: dict[str, Any]) -> Shape:
    return replace(shape, annotations={"xml": {**shape.annotations.get("xml", {}), **settings}})

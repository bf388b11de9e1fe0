"""Find the field of each child element, also if a service does not keep to its schema's order."""

from dataclasses import dataclass, field
from typing import Any

from molecule.formats.xml.xsd.layout import Field, Layout, are_exclusive
from molecule.formats.xml.xsd.model import Element, Wildcard, local_name, namespace_of
from molecule.formats.xml.xsd.schema_set import SchemaSet


@dataclass
class Placement:
    """The child elements that were assigned to one occurrence of a layout."""

    layout: Layout
    schemas: SchemaSet
    items: dict[Field, list[Any]] = field(default_factory=dict)
    """The XML elements of each field. A repeated group has a `Placement` per occurrence."""
    _position: int = 0
    _branches: dict[int, int] = field(default_factory=dict)

    def add(self, child: Any) -> bool:
        """Place an element. Return False if the schema has no room for it."""
        return (
            self._add_in_order(child, any_namespace=False, wildcards=False)
            or self._add_out_of_order(child, any_namespace=False)
            or self._add_in_order(child, any_namespace=False, wildcards=True)
            or self._add_in_order(child, any_namespace=True, wildcards=False)
            or self._add_out_of_order(child, any_namespace=True)
        )

    def _add_in_order(self, child: Any, *, any_namespace: bool, wildcards: bool) -> bool:
        fields = self.layout.fields
        start = 0 if self.layout.kind == "all" else self._position
        for position in range(start, len(fields)):
            one = fields[position]
            if self._branches and are_exclusive(one.branches, self._branches):
                continue
            if self._put(one, child, any_namespace=any_namespace, wildcards=wildcards):
                self._position = position
                self._branches.update(one.branches)
                return True
        return False

    def _add_out_of_order(self, child: Any, *, any_namespace: bool) -> bool:
        taken = {one.name: one for one in self.items}
        return any(
            self._put(one, child, any_namespace=any_namespace, wildcards=False)
            for one in self.layout.fields
            if taken.get(one.name, one) is one and not isinstance(one.term, Wildcard)
        )

    def _put(self, one: Field, child: Any, *, any_namespace: bool, wildcards: bool) -> bool:
        term, items, item = one.term, self.items.get(one, ()), child
        if isinstance(term, Layout):
            options = {"any_namespace": any_namespace, "wildcards": wildcards}
            if items and items[-1]._add_in_order(child, **options):  # noqa: SLF001
                return True
            item = Placement(term, self.schemas)
            is_match = item._add_in_order(child, **options)
        elif isinstance(term, Wildcard):
            is_required = not one.is_optional and len(items) < one.minimum
            is_match = (wildcards or is_required) and term.allows(child.tag)
        else:
            is_match = self._is_element(term, child.tag, any_namespace=any_namespace)
        if not is_match or len(items) >= one.maximum:
            return False
        self.items.setdefault(one, []).append(item)
        return True

    def _is_element(self, element: Element, tag: str, *, any_namespace: bool) -> bool:
        if not any_namespace:
            return tag == element.name or tag in self.schemas.substitutes(element)
        # Many services ignore `elementFormDefault`.
        is_unqualified = not namespace_of(tag) or not namespace_of(element.name)
        return is_unqualified and local_name(tag) == local_name(element.name)

"""Generates the reference of connectors, triggers and steps from their specs.

Each connector has a page, and so has each package of built-in steps. A page is complete by itself,
and an entry refers only to earlier entries of the same page.
"""

import inspect
import posixpath
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache, partial
from typing import Final, NamedTuple

from molecule.component import registry
from molecule.component.registry import Component
from molecule.component.spec import ConnectorSpec, Field, FieldKind, Spec
from molecule.design.manual_links import heading_of, page_of
from molecule.model.effect import Effect
from tools.markdown_format import code_list, default_value, slug, table

INDEX_PAGE: Final = "reference/components.md"
"""Links in the descriptions of specs are relative to this page."""
_INPUT: Final = {
    "document": "",
    "list": "Receives all documents at once.",
    "block": "Contains nested steps.",
}
_MIN_WORDS_TO_CROSS_REFERENCE: Final = 15
_KIND_ORDER: Final = {"connector": 0, "trigger": 1}


class FieldDoc(NamedTuple):
    """Everything that the reference shows of a field."""

    name: str
    kind: str
    default: str
    description: str


def describe_field(name: str, field: Field) -> FieldDoc:
    """Extract the documented properties of a field."""
    kind = "map of expressions" if field.kind is FieldKind.MAPPING else field.kind.value
    default = "required" if field.required else default_value(field.default)
    return FieldDoc(name, code_list(field.choices) or kind, default, field.doc)


def field_table(fields: Mapping[str, Field]) -> str:
    """Return a self-contained table of fields, for use outside the component reference."""
    docs = (describe_field(name, field) for name, field in fields.items())
    rows = ((f"`{doc.name}`", doc.kind, doc.default, doc.description) for doc in docs)
    return table(("Field", "Type", "Default", "Description"), rows)


@cache
def pages() -> Mapping[str, Sequence[Component]]:
    """Return the built-in components by the path of their page below docs/."""
    known = registry.discover(extensions=False)
    by_page: dict[str, list[Component]] = {}
    for component in sorted(
        known.components(), key=lambda one: (_KIND_ORDER.get(one.kind, 2), one.type)
    ):
        by_page.setdefault(page_of(component, known), []).append(component)
    return dict(sorted(by_page.items()))


def generators() -> dict[str, Callable[[], str]]:
    """Return the generator of each page's section, by the name of its marker."""
    return {f"components of {page}": partial(section, page) for page in pages()}


def section(page: str) -> str:
    """Return the entries of the components on one page."""
    components = pages()[page]
    first_use: dict[str, Component] = {}
    legend = "[Reading an entry](components.md#reading-an-entry) explains types and effects."
    parts = ["## Reference", legend, *(_entry(one, first_use) for one in components)]
    return _with_links_from(page, "\n\n".join(parts))


def index() -> str:
    """Return a table that links to the entry of every built-in component."""
    rows = []
    for page, components in pages().items():
        address = posixpath.relpath(page, "reference")
        triggers = [one for one in components if one.kind == "trigger"]
        steps = [one for one in components if one.kind in ("operation", "step")]
        name = f"[{page.removeprefix('reference/').removesuffix('.md')}]({address})"
        rows.append((name, _links(triggers, address), _links(steps, address)))
    return table(("Page", "Triggers", "Steps"), rows)


def _entry(component: Component, first_use: dict[str, Component]) -> str:
    spec = component.spec
    facts = _facts(component, spec) if isinstance(spec, Spec) else []
    parts = [f"### {heading_of(component)}", " ".join([spec.summary, *facts])]
    if spec.example is not None:
        parts.append(f"```yaml\n{inspect.cleandoc(spec.example.config)}\n```")
    fields = sorted(_fields(component), key=lambda doc: doc.default != "required")
    parts.append("\n".join(_bullet(doc) for doc in fields))
    if isinstance(spec, ConnectorSpec) and spec.addresses:
        parts.append(f"Set only in an environment file: {code_list(spec.addresses)}.")
    if isinstance(spec, Spec):
        for label, text in (("Errors", spec.errors), ("Failover", spec.across_failover)):
            first = first_use.setdefault(f"{label} {text}", component)
            if first is not component and len(text.split()) >= _MIN_WORDS_TO_CROSS_REFERENCE:
                parts.append(f"**{label}:** As for {_links([first])}.")
            elif text:
                parts.append(f"**{label}:** {text}")
    return "\n\n".join(part for part in parts if part)


def _bullet(doc: FieldDoc) -> str:
    default = doc.default if doc.default in ("", "required") else f"default {doc.default}"
    return f"- `{doc.name}` ({doc.kind}{'; ' if default else ''}{default}): {doc.description}"


def _fields(component: Component) -> list[FieldDoc]:
    spec = component.spec
    fields = dict(spec.fields)
    if isinstance(spec, Spec):
        for name, field in spec.path_fields.items():
            fields[f"{spec.named_paths}.NAME.{name}"] = field
    return [describe_field(name, field) for name, field in fields.items()]


def _facts(component: Component, spec: Spec) -> list[str]:
    facts = []
    if component.kind != "trigger":
        # If the effect depends on the settings, only an instance of the class has it.
        effect = spec.effect or getattr(component.build, "effect", None)
        name = f"`{effect.value}`" if isinstance(effect, Effect) else "depends on the settings"
        facts += [_INPUT[spec.per.partition(":")[0]], f"Effect: {name}."]
    if spec.paths:
        facts.append(f"Paths: {code_list(spec.paths)}.")
    if spec.named_paths:
        facts.append(f"Define named paths under `{spec.named_paths}`.")
    if spec.closed_paths:
        facts.append(f"Documents on {code_list(spec.closed_paths)} are not output.")
    return [fact for fact in facts if fact]


def _with_links_from(page: str, markdown: str) -> str:
    """Make the links that are relative to the index page relative to `page`."""

    def address(match: re.Match[str]) -> str:
        target = posixpath.normpath(posixpath.join(posixpath.dirname(INDEX_PAGE), match[0]))
        return posixpath.relpath(target, posixpath.dirname(page))

    return re.sub(r"(?<=\]\()[\w./-]+\.md(?=[#)])", address, markdown)


def _links(components: Iterable[Component], page: str = "") -> str:
    return ", ".join(f"[`{one.type}`]({page}#{slug(heading_of(one))})" for one in components)

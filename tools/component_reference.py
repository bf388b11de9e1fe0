"""Generates the reference of connectors, triggers and steps from their specs.

Repeated facts are written once. Common fields and long lists of choices have their own sections,
and a component that resembles an earlier one (`sftp.read` and `file.read`) refers to it.
"""

import inspect
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from molecule.component import registry
from molecule.component.registry import Component, Registry
from molecule.component.spec import ConnectorSpec, Field, FieldKind, Spec
from molecule.definition.process import language_versions
from molecule.model.effect import Effect
from tools.markdown_format import code_list, default_value, slug, table

_INPUT: Final = {
    "document": "",
    "list": "Receives all documents at once.",
    "block": "Contains nested steps.",
}
_MIN_USES_OF_COMMON_FIELD: Final = 3
_MIN_CHOICES_OF_VALUE_LIST: Final = 8
_MIN_WORDS_TO_CROSS_REFERENCE: Final = 10


class FieldDoc(NamedTuple):
    """Everything that the reference shows of a field."""

    name: str
    kind: str
    choices: tuple[str, ...]
    default: str
    description: str


def describe_field(name: str, field: Field) -> FieldDoc:
    """Extract the documented properties of a field."""
    kind = "map of expressions" if field.kind is FieldKind.MAPPING else field.kind.value
    default = "required" if field.required else default_value(field.default)
    notes = [f"Formerly `{field.former_name}`."] if field.former_name else []
    notes += [f"`{new}` was formerly `{old}`." for old, new in field.former_choices]
    return FieldDoc(name, kind, tuple(field.choices), default, " ".join([field.doc, *notes]))


def field_table(fields: Mapping[str, Field]) -> str:
    """Return a self-contained table of fields, for use outside the component reference."""
    docs = (describe_field(name, field) for name, field in fields.items())
    rows = (
        (f"`{doc.name}`", code_list(doc.choices) or doc.kind, doc.default, doc.description)
        for doc in docs
    )
    return table(("Field", "Type", "Default", "Description"), rows)


def components() -> str:
    """Return the reference of all built-in components."""
    return render(registry.discover(extensions=False))


def render(known: Registry) -> str:
    """Return the reference: connectors with their triggers and operations, then everything else."""
    writer = _ReferenceWriter(list(known.components()))
    index, connectors = [], []
    for name, connector in sorted(known.connectors.items()):
        members = [component for component in known.components() if component.connector == name]
        triggers = [component for component in members if component.kind == "trigger"]
        operations = [component for component in members if component.kind == "operation"]
        index.append((_link(connector), _links(triggers), _links(operations)))
        connectors.append(writer.entry(connector, "###"))
        connectors += [writer.entry(component, "####") for component in (*triggers, *operations)]

    def standalone(by_name: Mapping[str, Component]) -> list[str]:
        # A step such as `data.hash` shares only its prefix with a connector.
        return [
            writer.entry(component, "###")
            for _, component in sorted(by_name.items())
            if component.kind == "step" or component.connector not in known.connectors
        ]

    return "\n\n".join(
        [
            writer.conventions(),
            "## Connectors",
            table(("Connector", "Triggers", "Operations"), index),
            *connectors,
            "## Triggers without a connector",
            *standalone(known.triggers),
            "## Steps",
            *standalone(known.steps),
            *writer.shared_sections(),
        ]
    )


class _ReferenceWriter:
    """Formats entries in page order, so that each can refer to an earlier one."""

    def __init__(self, all_components: Sequence[Component]) -> None:
        uses = Counter(doc for component in all_components for doc in _fields(component))
        # A name has at most one common definition, so that the name alone identifies it.
        self._common: dict[str, FieldDoc] = {}
        for doc, count in uses.most_common():
            if count >= _MIN_USES_OF_COMMON_FIELD:
                self._common.setdefault(doc.name, doc)
        self._value_lists = _name_value_lists(uses.elements())
        failovers = Counter(
            component.spec.across_failover
            for component in all_components
            if isinstance(component.spec, Spec)
        )
        self._default_failover = max(failovers, key=failovers.__getitem__, default="")
        self._written_in_full: list[Component] = []
        self._first_use: dict[str, Component] = {}
        self._used_common: set[FieldDoc] = set()

    def conventions(self) -> str:
        return (
            "Each field is listed with its type and its default. A step receives one document at a "
            "time unless its entry says otherwise. [Common fields](#common-fields) and long "
            "[value lists](#value-lists) are described once, at the end of this page.\n\n"
            f"If an entry has no **Failover** note, this one applies: {self._default_failover}"
        )

    def entry(self, component: Component, heading: str) -> str:
        spec = component.spec
        parts = [f"{heading} {_title(component)}"]
        if isinstance(spec, Spec):
            parts.append(" ".join([spec.summary, *_facts(component, spec)]))
            if spec.errors:
                parts.append(self._note("Errors", spec.errors, component))
            if spec.across_failover != self._default_failover:
                parts.append(self._note("Failover", spec.across_failover, component))
        else:
            parts.append(spec.summary)
        parts.append(self._field_list(component))
        if spec.example is not None:
            parts.append(f"```yaml\n{inspect.cleandoc(spec.example.config)}\n```")
        if isinstance(spec, ConnectorSpec) and spec.addresses:
            parts.append(f"Set only in an environment file: {code_list(spec.addresses)}.")
        return "\n\n".join(part for part in parts if part)

    def shared_sections(self) -> list[str]:
        """Return the sections that entries refer to. Call this after the last entry."""
        lists = (f"- **{name}**: {code_list(values)}" for values, name in self._value_lists.items())
        return [
            "## Common fields",
            "These definitions apply where an entry lists the field under *Common fields*.",
            "\n".join(map(self._bullet, sorted(self._used_common))),
            "## Value lists",
            "\n".join(sorted(lists)),
        ]

    def _note(self, label: str, text: str, component: Component) -> str:
        first = self._first_use.setdefault(f"{label} {text}", component)
        if first is not component and len(text.split()) >= _MIN_WORDS_TO_CROSS_REFERENCE:
            text = f"As for {_link(first)}."
        return f"**{label}:** {text}"

    def _field_list(self, component: Component) -> str:
        fields = _fields(component)
        lines = []
        if model := self._similar(component):
            inherited = _fields(model)
            fields = [doc for doc in fields if doc not in inherited]
            ending = ", with these additions or changes:" if fields else "."
            lines.append(f"Same fields as {_link(model)}{ending}\n")
        else:
            self._written_in_full.append(component)
        # Required fields stay in the entry, because a reader cannot use the component without them.
        common = [
            doc for doc in fields if self._common.get(doc.name) == doc and doc.default != "required"
        ]
        self._used_common.update(common)
        lines += [self._bullet(doc) for doc in fields if doc not in common]
        if common:
            lines.append(f"- [Common fields](#common-fields): {code_list(d.name for d in common)}")
        return "\n".join(lines).rstrip()

    def _similar(self, component: Component) -> Component | None:
        """Find the earlier component that covers the most fields of this one."""
        fields = set(_fields(component))
        names = {doc.name for doc in fields}
        best, most_shared = None, 1
        for earlier in self._written_in_full:
            candidate = _fields(earlier)
            shared = len(fields.intersection(candidate))
            # Only counterparts, such as `file.watch` and `object.watch`, may redefine a field.
            is_counterpart = earlier.type.rpartition(".")[2] == component.type.rpartition(".")[2]
            if (
                earlier.kind == component.kind
                and all(doc.name in names for doc in candidate)
                and (is_counterpart or shared == len(candidate))
                and shared > most_shared
            ):
                best, most_shared = earlier, shared
        return best

    def _bullet(self, doc: FieldDoc) -> str:
        if doc.choices in self._value_lists:
            kind = f"[{self._value_lists[doc.choices]}](#value-lists)"
        else:
            kind = code_list(doc.choices) or doc.kind
        default = doc.default if doc.default in ("", "required") else f"default {doc.default}"
        return f"- `{doc.name}` ({kind}{'; ' if default else ''}{default}): {doc.description}"


def _name_value_lists(fields: Iterable[FieldDoc]) -> dict[tuple[str, ...], str]:
    """Name each long list of choices after the field that uses it most, and number the lists."""
    uses = Counter(
        (doc.choices, doc.name) for doc in fields if len(doc.choices) >= _MIN_CHOICES_OF_VALUE_LIST
    )
    names: dict[tuple[str, ...], str] = {}
    count: Counter[str] = Counter()
    for (choices, name), _ in uses.most_common():
        if choices not in names:
            count[name] += 1
            names[choices] = f"{name} list {count[name]}"
    return names


def _fields(component: Component) -> list[FieldDoc]:
    spec = component.spec
    fields = dict(spec.fields)
    if isinstance(spec, Spec):
        for name, field in spec.path_fields.items():
            fields[f"{spec.named_paths}.NAME.{name}"] = field
    docs = {name: describe_field(name, field) for name, field in fields.items()}
    for path, row in language_versions.of_component(component).items():
        if path in docs:
            old, new = map(language_versions.as_text, (row.version_1, row.version_2))
            default = f"`{new}`, or `{old}` in [version 1](language.md#language-versions)"
            docs[path] = docs[path]._replace(default=default)
    return list(docs.values())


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


def _title(component: Component) -> str:
    return f"`{component.type}`{' (trigger)' if component.kind == 'trigger' else ''}"


def _link(component: Component) -> str:
    return f"[`{component.type}`](#{slug(_title(component))})"


def _links(members: Iterable[Component]) -> str:
    return ", ".join(map(_link, members))

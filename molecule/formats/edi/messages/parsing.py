"""Validate the settings of a message schema, and build its rules."""

import re
from collections import Counter
from dataclasses import dataclass, field, replace
from typing import Any, Final

from molecule.formats.edi.messages.expansion import expand
from molecule.formats.edi.messages.model import (
    ENVELOPE,
    OTHER_ELEMENTS,
    OTHER_SEGMENTS,
    UNBOUNDED,
    ElementRule,
    MessageSchema,
    Position,
    Rule,
    Slot,
)
from molecule.formats.edi.standards import STANDARDS
from molecule.formats.layout_validation import SettingsReader
from molecule.model.errors import InvalidConfig

_TYPES: Final = ("text", "integer", "decimal", "date", "time", "timestamp")
_ENTRY_SETTINGS: Final = ("name", "description", "required", "repeat", "section")
_FIELD_SETTINGS: Final = (
    *("at", "qualifier", "type", "decimals", "format_at", "required", "with", "repeat", "codes"),
    *("min_length", "max_length", "default", "sequence", "count", "reference", "description"),
)
_FIELDS_MAX: Final = 20_000


def parse_message_schema(definition: Any, where: str = "edi") -> MessageSchema:
    """Return the schema that these settings describe. Raises `InvalidConfig`."""
    expanded = expand(definition, where)
    settings = SettingsReader(expanded, where)
    settings.reject_unknown(
        *("standard", "message", "version", "functional_id", "strict", "segments"),
        *("version_in_header", "extends", "parts", "change", "add"),
    )
    standard = settings.choice("standard", tuple(STANDARDS), "")
    children = _Parser(standard).children(settings, _Object({ENVELOPE}))
    if standard == "x12":
        version = _matching(settings, "version", "([0-9]{6}[A-Z0-9]{0,6})?", "005010X222A1")
    else:
        version = _matching(settings, "version", "[A-Z0-9]+(:[A-Z0-9.]+){2,3}", "D:96A:UN")
    return MessageSchema(
        standard=standard,
        type=_matching(settings, "message", "[A-Z0-9]{3,6}", "850"),
        version=version,
        has_version_in_header=settings.boolean("version_in_header", default=False),
        functional_id=_text(settings, "functional_id"),
        is_strict=settings.boolean("strict", default=False),
        root=Rule(tag="", children=children, by_tag=_slots(children)),
        definition=expanded,
    )


@dataclass(slots=True)
class _Object:
    """The field names and segment labels that one object of the document has used."""

    names: set[str] = field(default_factory=set)
    labels: Counter[str] = field(default_factory=Counter)

    def add_name(self, name: str, settings: SettingsReader, setting: str) -> None:
        if name in self.names or name in (OTHER_ELEMENTS, OTHER_SEGMENTS):
            raise settings.error(setting, f"the name {name} is already used; choose another")
        self.names.add(name)

    def add_label(self, tag: str, qualifier: str) -> str:
        # The first has no qualifier, so that a party can be copied from one role to another.
        label = f"{tag}_{qualifier}" if qualifier and self.labels else tag
        self.labels[label] += 1
        return label if self.labels[label] == 1 else f"{label}__{self.labels[label]}"


class _Parser:
    def __init__(self, standard: str) -> None:
        self._envelope_tags = STANDARDS["x12" if standard == "x12" else "edifact"].envelope_tags
        self._fields = 0

    def children(self, settings: SettingsReader, owner: _Object) -> tuple[Rule, ...]:
        return tuple(self._entry(each, owner) for each in settings.items("segments"))

    def _entry(self, settings: SettingsReader, parent: _Object) -> Rule:
        name, repeat = _text(settings, "name"), _repeat(settings)
        if name:
            parent.add_name(name, settings, "name")
        elif repeat:
            raise settings.error("name", "is required with `repeat`, to name the list")
        owner = _Object() if name else parent
        is_loop = settings.has("segments") or settings.has("level")
        return replace(
            (self._loop if is_loop else self._segment)(settings, owner),
            name=name,
            is_required=settings.boolean("required", default=False),
            repeat=repeat or 1,
            is_list=bool(repeat),
            starts_section=settings.boolean("section", default=False),
            description=_text(settings, "description"),
        )

    def _loop(self, settings: SettingsReader, owner: _Object) -> Rule:
        settings.reject_unknown(*_ENTRY_SETTINGS, "segments", "when", "id", "level", "child_code")
        children: tuple[Rule, ...] = ()
        if level := _text(settings, "level"):
            label = owner.add_label("HL", "")
            children = (Rule(tag="HL", label=label, level=level, when={Position(3): (level,)}),)
        if settings.has("segments"):
            children += self.children(settings, owner)
        if children[0].children or children[0].is_list:
            raise settings.error("segments", "must start with a segment that does not repeat")
        return Rule(
            tag=children[0].tag,
            children=children,
            by_tag=_slots(children[1:]),
            level=level,
            has_child_code=settings.boolean("child_code", default=True),
            loop_id=_matching(settings, "id", "[A-Za-z0-9]{0,6}", "2010AA"),
        )

    def _segment(self, settings: SettingsReader, owner: _Object) -> Rule:
        settings.reject_unknown(*_ENTRY_SETTINGS, "segment", "when", "fields", "pairs", "rules")
        tag = _matching(settings, "segment", "[A-Z][A-Z0-9]{1,2}", "DTM")
        if tag in self._envelope_tags:
            raise settings.error("segment", f"{tag} belongs to an envelope; remove it")
        when: dict[Position, tuple[str, ...]] = {}
        if settings.has("when"):
            codes = settings.nested("when")
            when = {_position(codes, key, key): _texts(codes, key) for key in codes.names()}
        elements = self._elements(settings, owner, when) if settings.has("fields") else ()
        for at, allowed in when.items():
            if len(allowed) > 1 and all(element.at != at for element in elements):
                raise settings.error("when", f"{at} has several codes, so a field must hold it")
        return Rule(
            tag=tag,
            label=owner.add_label(tag, next((each[0] for each in when.values()), "")),
            when=when,
            elements=elements,
            pairs_at=_position(settings, "pairs").element if settings.has("pairs") else 0,
            conditions=tuple(_condition(settings, text) for text in _texts(settings, "rules")),
        )

    def _elements(
        self, segment: SettingsReader, owner: _Object, when: dict[Position, tuple[str, ...]]
    ) -> tuple[ElementRule, ...]:
        fields = segment.nested("fields")
        self._fields += len(fields.names())
        if self._fields > _FIELDS_MAX:
            raise segment.error("fields", f"a message may have at most {_FIELDS_MAX} fields")
        elements: dict[Position | str, ElementRule] = {}
        for name in fields.names():
            element = _element(name, fields.nested(name), segment)
            codes = when.get(element.at, ())
            if len(codes) == 1 and not element.qualifier:
                continue  # The qualifier is a constant here.
            if element.only_with and not fields.has(element.only_with):
                raise fields.error(f"{name}.with", "must name another field of this segment")
            if other := elements.get(element.qualifier or element.at):
                raise fields.error(name, f"{other.name} holds the same element; change one of them")
            owner.add_name(name, fields, name)
            elements[element.qualifier or element.at] = (
                replace(element, codes=codes, is_required=True) if codes else element
            )
        return tuple(sorted(elements.values(), key=lambda element: element.at))


def _element(name: str, settings: SettingsReader, segment: SettingsReader) -> ElementRule:
    settings.reject_unknown(*_FIELD_SETTINGS)
    qualifier, counts = _text(settings, "qualifier"), _texts(settings, "count")
    if bool(qualifier) == settings.has("at"):
        raise settings.error("at", "set either `at`, such as e3, or `qualifier`")
    decimals = settings.integer("decimals", minimum=0, maximum=9, default=0)
    implied = "integer" if counts else "decimal" if decimals else ""
    type_ = settings.choice("type", (implied,) if implied else _TYPES, implied or "text")
    if settings.has("format_at") and type_ not in ("date", "timestamp"):
        raise settings.error("format_at", "applies only to the types date and timestamp")
    if _repeat(settings) and (qualifier or counts or settings.has("format_at")):
        raise settings.error("repeat", "cannot be combined with qualifier, count or format_at")
    return ElementRule(
        name=name,
        at=_position(segment, "pairs") if qualifier else _position(settings, "at"),
        qualifier=qualifier,
        is_component="." in _text(settings, "at"),
        type=type_,
        decimals=decimals,
        format_at=_position(settings, "format_at") if settings.has("format_at") else None,
        is_required=settings.boolean("required", default=False),
        only_with=_text(settings, "with"),
        repeat=_repeat(settings),
        codes=_texts(settings, "codes"),
        min_length=settings.integer("min_length", minimum=0, maximum=1000, default=0),
        max_length=settings.integer("max_length", minimum=1, maximum=UNBOUNDED, default=UNBOUNDED),
        default=_text(settings, "default"),
        is_sequence=settings.boolean("sequence", default=False),
        counts=counts,
        reference=_matching(settings, "reference", "[0-9]{0,4}", "373"),
        description=_text(settings, "description"),
    )


def _slots(rules: tuple[Rule, ...]) -> dict[str, tuple[Slot, ...]]:
    slots: dict[str, list[Slot]] = {}
    rank, section, tag = 0, 0, ""
    for rule in rules:
        rank += rule.tag != tag or rule.starts_section
        section, tag = section + rule.starts_section, rule.tag
        slots.setdefault(tag, []).append(Slot(rule, rank, section))
    # A rule for one qualifier takes precedence over its neighbour for all others.
    return {
        tag: tuple(sorted(each, key=lambda slot: (slot.rank, not slot.rule.first.when)))
        for tag, each in slots.items()
    }


def _condition(settings: SettingsReader, text: str) -> tuple[str, tuple[int, ...]]:
    if not re.fullmatch("[PRECL]([0-9]{2}){2,}", text):
        raise settings.error("rules", f"must be X12 syntax notes such as P0304, got {text!r}")
    return text[0], tuple(map(int, re.findall("[0-9]{2}", text)))


def _position(settings: SettingsReader, name: str, text: str = "") -> Position:
    position = Position.parse(text or str(settings.value(name)))
    if position is None or position.repetition:
        raise settings.error(name, "must be a position such as e3, or e2.c1 for a component")
    return position


def _repeat(settings: SettingsReader) -> int:
    """Return the most items of a list, or 0 for a single value."""
    if isinstance(value := settings.value("repeat"), bool | None):
        return UNBOUNDED if value else 0
    return settings.integer("repeat", minimum=1, maximum=UNBOUNDED)


def _text(settings: SettingsReader, name: str) -> str:
    try:
        return settings.text(name) if settings.has(name) else ""
    except InvalidConfig as error:
        raise InvalidConfig(f"{error.message}; put a code of digits in quotes") from None


def _texts(settings: SettingsReader, name: str) -> tuple[str, ...]:
    if isinstance(settings.value(name), list):
        return settings.texts(name)
    return (_text(settings, name),) if settings.has(name) else ()


def _matching(settings: SettingsReader, name: str, pattern: str, example: str) -> str:
    if not re.fullmatch(pattern, text := _text(settings, name)):
        raise settings.error(name, f'must look like "{example}", got {text or "nothing"}')
    return text

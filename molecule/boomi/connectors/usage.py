"""Find out what the rest of a process needs from a connector, so that no step is needless."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Final
from weakref import WeakKeyDictionary
from xml.etree.ElementTree import Element

from molecule.boomi.export_reader import Component
from molecule.boomi.translation import Translation
from molecule.boomi.values import Values

PASS_CONTENT: Final = frozenset(
    {"branch", "catcherrors", "decision", "documentproperties", "flowcontrol", "notify", "route"}
)
_DISCARD_CONTENT: Final = frozenset({"doccacheremove", "doccacheretrieve", "exception", "message"})
_SCRIPT_STRING: Final = re.compile(r"""["']([\w.-]+)["']""")


@dataclass(slots=True)
class _Mentions:
    names: set[str] = field(default_factory=set)
    """All attribute values, and the strings in scripts."""
    read: set[str] = field(default_factory=set)
    assigned: set[str] = field(default_factory=set)


_MENTIONS: Final = WeakKeyDictionary[Element, _Mentions]()


def locate(values: Values, options: Element) -> tuple[Component, Element]:
    """Return the process that has a shape with these options, and the options in that process.

    A Process Call with parameters passes a copy of its subprocess's Start connector.
    """
    processes = [each for each in values.translation.components.values() if each.type == "process"]
    own = [process for process in processes if process.name == values.process_name]
    for process in own:
        if options in process.body.iter(options.tag):
            return process, options
    return next(
        (process, start)
        for process in sorted(processes, key=lambda p: p.id not in _mentions(own[0]).names)
        for start in process.body.findall("shapes/shape[@shapetype='start']/configuration/*")
        if start.items() == options.items()
    )


def read_names(translation: Translation, process: Component) -> set[str]:
    """Return the properties that a process, its maps, scripts and subprocesses may read."""
    return {name for used in _closure(translation, process) for name in _mentions(used).read}


def assigned_names(translation: Translation, process: Component) -> set[str]:
    """Return the properties that a process, its maps, scripts and subprocesses may set."""
    return {name for used in _closure(translation, process) for name in _mentions(used).assigned}


def assigned_before(translation: Translation, process: Component, options: Element) -> set[str]:
    """Return the properties that an earlier shape, or anything that it uses, may set."""
    return {
        name
        for shape in earlier_shapes(process, options)
        for name in assigned_names(translation, replace(process, body=shape))
    }


def assigned_by_callers(translation: Translation, process: Component) -> set[str]:
    """Return the properties that a subprocess's documents may have on arrival."""
    if process.id not in translation.called or process.body.find(".//passthroughaction") is None:
        return set()
    return {
        name
        for caller in _callers(translation, process)
        for used in _closure(translation, caller)
        if used is not process
        for name in _mentions(used).assigned
    }


def earlier_shapes(process: Component, options: Element) -> set[Element]:
    """Return the shapes from which a path leads to a shape."""
    shapes = process.body.findall("shapes/shape")
    sources: dict[str | None, set[Element]] = {}
    for shape in shapes:
        for point in shape.iter("dragpoint"):
            sources.setdefault(point.get("toShape"), set()).add(shape)
    earlier: set[Element] = set()
    pending = [shape for shape in shapes if options in shape.iter(options.tag)]
    while pending:
        pending += (new := sources.pop(pending.pop().get("name"), set()))
        earlier |= new
    return earlier


def follows_zip(process: Component, options: Element) -> bool:
    earlier = earlier_shapes(process, options)
    return any(shape.find("*/dataprocess/*[@processtype='4']") is not None for shape in earlier)


def later_shapes(process: Component, options: Element) -> list[Element]:
    """Return the shapes that directly follow a shape, except a plain Stop."""
    shapes = process.body.findall("shapes/shape")
    own = next(shape for shape in shapes if options in shape.iter(options.tag))
    targets = {point.get("toShape") for point in own.iter("dragpoint")}
    return [
        shape
        for shape in shapes
        if shape.get("name") in targets
        and (shape.get("shapetype") != "stop" or shape.find("*/*[@continue='false']") is not None)
    ]


def content_readers(process: Component, options: Element) -> list[Element]:
    """Return the first shape on each path that may use the content that a shape outputs."""
    readers, seen, pending = [], set(), later_shapes(process, options)
    while pending:
        if (shape := pending.pop()) in seen:
            continue
        seen.add(shape)
        kind = shape.get("shapetype")
        if has_content_parameter(shape):
            readers.append(shape)
        elif kind in PASS_CONTENT:
            pending += later_shapes(process, shape)
        elif kind not in {*_DISCARD_CONTENT, "stop"} and not _only_fetches(shape):
            readers.append(shape)
    return readers


def has_content_parameter(shape: Element) -> bool:
    """Return whether a shape has a parameter that reads the document or one of its elements."""
    settings = {pair for element in shape.iter() for pair in element.items()}
    return bool(settings & {("valueType", "current"), ("valueType", "profile")})


def _only_fetches(shape: Element) -> bool:
    settings = dict(pair for each in shape.iter("connectoraction") for pair in each.items())
    action = settings.get("actionType")
    return action == "Get" or (action == "GET" and "-rest-" in settings.get("connectorType", ""))


def has_empty_input(process: Component, options: Element) -> bool:
    """Return whether a shape is a Start, or only receives No Data and empty messages."""
    shapes = process.body.findall("shapes/shape")
    pending = [shape for shape in shapes if options in shape.iter(options.tag)]
    seen = set()
    while pending:
        seen.add(name := pending.pop().get("name"))
        for source in shapes:
            if all(point.get("toShape") != name for point in source.iter("dragpoint")):
                continue
            if source.get("shapetype") in PASS_CONTENT:
                pending += [] if source.get("name") in seen else [source]
            elif source.find("*/noaction") is None and source.findtext("*/message/msgTxt") != "":
                return False
    return True


def refers_to(component: Component, other: Component) -> bool:
    return other.id in _mentions(component).names


def _callers(translation: Translation, process: Component) -> Iterator[Component]:
    seen, pending = {process.id}, [process.id]
    while pending:
        callee = pending.pop()
        for other in translation.components.values():
            is_new = other.type.startswith("process") and other.id not in seen
            if is_new and callee in _mentions(other).names:
                seen.add(other.id)
                pending.append(other.id)
                yield other


def _closure(translation: Translation, process: Component) -> Iterator[Component]:
    seen, pending = {process.id}, [process]
    while pending:
        yield (component := pending.pop())
        for id_ in (translation.components.keys() & _mentions(component).names) - seen:
            seen.add(id_)
            if not translation.components[id_].type.startswith("profile."):
                pending.append(translation.components[id_])


def _mentions(component: Component) -> _Mentions:
    if component.body not in _MENTIONS:
        mentions = _MENTIONS[component.body] = _Mentions()
        setters = {
            *component.body.iter("documentproperty"),
            *component.body.findall(".//FunctionStep[@type='DocumentPropertySet']//*"),
        }
        for element in component.body.iter():
            # `items` does not mark a setting as read.
            texts = {text.removeprefix("resource::rout:") for _, text in element.items()}
            (mentions.assigned if element in setters else mentions.read).update(texts)
            for text in _SCRIPT_STRING.findall(element.text or ""):
                name = text.replace("document.dynamic.userdefined.", "dynamicdocument.")
                mentions.read.add(name.replace("connector.track.", "connector."))
                mentions.assigned.add(name.replace("connector.dynamic.", "connector."))
        mentions.names = mentions.read | mentions.assigned
    return _MENTIONS[component.body]

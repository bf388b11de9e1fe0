"""Describe every component, so that the console can build its palette and forms from specs."""

import inspect
import re
from dataclasses import replace
from typing import Any, Final

from molecule.component.capabilities import sync_side_of
from molecule.component.registry import Component, Registry
from molecule.component.spec import ConnectorSpec, Spec
from molecule.definition.authoring import process_schema
from molecule.definition.authoring.process_schema import Schema
from molecule.definition.process.model import Options
from molecule.design import expression_reference, manual_links
from molecule.design.task_input import TaskInput
from molecule.model.settings import node_software, optional_extras

_DEFAULT_ICON: Final = "box"
_PROCESS_FIELDS: Final = ("process", "description", "owner", "variables", "accept_warnings")
_OPTIONS_WITH_DEFAULTS: Final = (
    "failover",
    "fast_failover",
    "isolation",
    "priority",
    "share",
    "crash_budget",
    "on_dead_letter",
    "missing_fields",
    "durability",
)


def list_components(task: TaskInput) -> dict[str, Any]:
    """Return the components, the fields that they share, and the names that expressions can use."""
    registry = task.registry
    root = process_schema.process_schema(Registry(expressions=registry.expressions))["properties"]
    options, defaults = root["options"], Options()
    for name in _OPTIONS_WITH_DEFAULTS:
        options["properties"][name] = {
            **options["properties"][name],
            "default": getattr(defaults, name),
        }
    return {
        "items": [describe(component, registry) for component in registry.components()],
        "common": _object(process_schema.common_field_schemas(), ["id"]),
        "process": _object({name: root[name] for name in _PROCESS_FIELDS}, ["process"]),
        "options": options,
        "functions": expression_reference.functions(),
        "variables": expression_reference.variables(),
    }


def _object(properties: dict[str, Schema], required: list[str]) -> Schema:
    return {"type": "object", "properties": properties, "required": required}


def describe(component: Component, registry: Registry) -> dict[str, Any]:
    """Return a component's entry in the catalog."""
    spec = component.spec
    is_extension = not (
        component.imported_for or component.build.__module__.startswith("molecule.")
    )
    requires = optional_extras.required_extras([component.type])
    if is_extension:
        requires.add(node_software.extension_of(component.build.__module__))
    is_built_in = not (is_extension or component.imported_for)
    category = "extension" if is_extension else _category(component)
    return {
        "type": component.type,
        "kind": component.kind,
        "category": category,
        **_presentation(component, registry, category),
        "summary": spec.summary,
        "manual": manual_links.of_component(component, registry) if is_built_in else None,
        "effect": spec.effect if isinstance(spec, Spec) and component.kind != "trigger" else None,
        "connector": _connector(component, registry),
        **_maturity(component, registry),
        "requires": sorted(requires),
        "fields": _fields(component),
        "main_fields": _main_fields(component),
        "sync_side": _sync_side(component),
        "sync_children": _sync_side(component, of_children=True),
        "common_fields": process_schema.common_field_names(component),
        "addresses": spec.addresses if isinstance(spec, ConnectorSpec) else (),
        "example": inspect.cleandoc(spec.example.config) if spec.example else "",
        **_flow(spec if isinstance(spec, Spec) else Spec(spec.summary)),
    }


def _category(component: Component) -> str:
    """Return the sub-package of a step or trigger, or `connector` for a part of a connector."""
    if component.imported_for:
        return "imported"
    if isinstance(component.spec, Spec) and component.spec.api_category:
        return component.spec.api_category
    _, package, topic, *_ = component.build.__module__.split(".")
    return "connector" if package == "connectors" else topic


def _presentation(component: Component, registry: Registry, category: str) -> dict[str, Any]:
    """Return how the console names, groups and finds a component.

    An operation or trigger inherits from its connector whatever its own spec leaves out.
    """
    spec = component.spec
    is_part = component.kind != "connector" and _connector(component, registry) is not None
    owner = registry.connectors.get(component.connector) if is_part else None
    inherited = owner.spec if owner else Spec("")
    if component.imported_for:  # Its spec is derived from another operation's, such as a request's.
        api, _, operation = component.type.partition(".")
        return {
            "title": as_words(operation),
            "system": api,
            "group": category,
            "icon": inherited.icon or _DEFAULT_ICON,
            "search_terms": [],
        }
    has_system = spec.title and inherited.title and not spec.category
    return {
        "title": spec.title or component.type,
        "system": inherited.title if has_system else None,
        "group": spec.category or inherited.category or category,
        "icon": spec.icon or inherited.icon or _DEFAULT_ICON,
        "search_terms": list(dict.fromkeys([*spec.search_terms, *inherited.search_terms])),
    }


def _maturity(component: Component, registry: Registry) -> dict[str, Any]:
    """Return what the component's connector was tested against."""
    owner = registry.connectors.get(_connector(component, registry) or "")
    # The tests of `http` say nothing about an imported API.
    if owner is None or component.imported_for or not isinstance(owner.spec, ConnectorSpec):
        return {"maturity": None, "untested": ()}
    return {"maturity": owner.spec.maturity, "untested": owner.spec.untested}


def as_words(name: str) -> str:
    """Turn `listOrders` or `list_orders` into `List orders`."""
    words = re.sub(r"(?<=[a-z0-9])(?=[A-Z])|[_.-]+", " ", name).split()
    text = " ".join(word if word.isupper() else word.lower() for word in words)
    return text[:1].upper() + text[1:] or name


def _connector(component: Component, registry: Registry) -> str | None:
    spec = component.spec
    if isinstance(spec, Spec) and not spec.connection:
        return spec.may_name or None
    return component.connector if component.connector in registry.connectors else None


def _flow(spec: Spec) -> dict[str, Any]:
    return {
        "per": spec.per,
        "paths": spec.paths,
        "closed_paths": spec.closed_paths,
        "catch_path": spec.catch_path,
        "named_paths": spec.named_paths,
        "calls": spec.calls,
        "reads_outside": spec.reads_outside,
    }


def _main_fields(component: Component) -> tuple[str, ...] | None:
    spec = component.spec
    # An imported operation has fields of its own in a spec that is derived from another one.
    return spec.main_fields if isinstance(spec, Spec) and not component.imported_for else None


def _sync_side(component: Component, *, of_children: bool = False) -> Schema | None:
    side = sync_side_of(component.build) if component.kind == "connector" else None
    if side is None or (of_children and not side.child_settings):
        return None
    fields = side.child_settings if of_children else side.settings
    return process_schema.own_fields_schema(replace(component, spec=Spec("", fields=fields)))


def _fields(component: Component) -> Schema:
    """Return the schema of a component's fields."""
    spec = component.spec
    schema = process_schema.own_fields_schema(component)
    fields = schema["properties"]
    for name, declared in spec.fields.items():
        if declared.applies_if:
            fields[name]["x-applies-if"] = dict(declared.applies_if)
        if declared.of_answer:
            fields[name]["x-of-response"] = True
    if isinstance(spec, Spec):
        first = component.connector if spec.connection else spec.may_name
        for name, connector in (("connection", first), ("to_connection", spec.second)):
            if connector and name in fields:
                fields[name] |= {"x-kind": "connection", "x-connector": connector}
        if spec.calls in fields:
            fields[spec.calls]["x-kind"] = "process"
    return schema

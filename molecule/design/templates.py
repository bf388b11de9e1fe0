"""Describe the choices of the order-to-cash template, and return its files."""

from collections.abc import Mapping
from datetime import date
from typing import Any

from molecule.definition.imported import file_writer
from molecule.design import order_to_cash
from molecule.design.applications import describe_question
from molecule.design.order_to_cash import ROLES, Part
from molecule.design.task_input import TaskInput
from molecule.model.errors import InvalidConfig, InvalidInput


def describe(_task: TaskInput) -> dict[str, Any]:
    """Return a `TemplateChoices`."""
    parts: dict[str, Any] = {
        role: [_part(order_to_cash.part(role, name)) for name in order_to_cash.names(role)]
        for role in ROLES
    }
    return {"processes": order_to_cash.processes(), **parts}


def render(task: TaskInput) -> dict[str, Any]:
    """Return a `RenderedTemplate`. Raises `InvalidInput` for a wrong choice."""
    chosen = task.arguments
    try:
        files = order_to_cash.render(
            [order_to_cash.part(role, chosen[role]) for role in ROLES],
            first_day=date.fromisoformat(chosen["first_day"]),
            **{name: chosen[name] for name in ("environment", "values", "rows", "owner")},
        )
    except InvalidConfig as error:
        raise InvalidInput(error.message) from None
    return {"files": files}


def _part(part: Part) -> dict[str, Any]:
    return {
        "name": part.name,
        "note": part.note,
        "values": [
            describe_question(name, one, is_required=one.get("default") is None)
            for name, one in part.values.items()
        ],
        "tables": {name: _column(column) for name, column in part.tables.items()},
    }


def _column(column: Mapping[str, Any]) -> dict[str, Any]:
    listing = None
    if steps := column.get("list"):
        listing = file_writer.to_yaml(
            {
                "molecule": 2,
                "process": "list",
                "trigger": {"type": "manual"},
                "steps": [{**steps[0], "id": "read"}, *steps[1:]],
            }
        )
    example = str(column["example"])
    return {"description": column["description"], "example": example, "listing": listing}

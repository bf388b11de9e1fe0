"""Every node setting has a description for the configuration reference."""

from collections.abc import Iterator
from typing import Any, get_args

from pydantic import BaseModel, Field

from molecule.config import NodeConfig
from tests.tidy.source import assert_none
from tools.settings_reference import descriptions


def undescribed(annotation: Any, prefix: str = "") -> Iterator[str]:
    """Yield the path of each setting without a description, including nested ones."""
    for argument in get_args(annotation):
        yield from undescribed(argument, prefix)
    if isinstance(annotation, type) and issubclass(annotation, BaseModel):
        for name, description in descriptions(annotation).items():
            if not description:
                yield f"{prefix}{name}"
            yield from undescribed(annotation.model_fields[name].annotation, f"{prefix}{name}.")


def test_every_setting_has_a_description() -> None:
    assert_none([f"{path}: add a docstring below the field" for path in undescribed(NodeConfig)])


class Section(BaseModel):
    bare: int = 1
    documented: int = 2
    """A docstring that
    spans two lines.
    """


class Example(BaseModel):
    section: Section | None = Field(None, description="A nested section.")


def test_a_nested_setting_without_a_description_is_found() -> None:
    assert list(undescribed(Example)) == ["section.bare"]
    assert descriptions(Section)["documented"] == "A docstring that spans two lines."

"""The input of a design task."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from molecule.component.registry import Registry
from molecule.config import Limits


@dataclass(frozen=True, slots=True)
class TaskInput:
    """The request's arguments and files, with the worker's components and limits."""

    arguments: Mapping[str, Any]
    files: Mapping[str, bytes]
    registry: Registry
    limits: Limits

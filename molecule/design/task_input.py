"""The input of a design task."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.definition import package
from molecule.definition.package import Deployed
from molecule.definition.resources.build_results import Environment, ParsedRepository


@dataclass(frozen=True, slots=True)
class TaskInput:
    """The request's arguments and files, with the worker's components and limits."""

    arguments: Mapping[str, Any]
    files: Mapping[str, bytes]
    deployed: Deployed | None
    registry: Registry
    limits: Limits

    def repository(self) -> ParsedRepository:
        """Parse the files."""
        return package.read(self.files, self.registry, self.limits, self.deployed)

    def environment(self) -> Environment:
        """Return the settings of the request's environment, or empty ones if it names none."""
        if self.deployed is None:
            return Environment("test")
        return package.read_settings(self.files, self.deployed, self.registry, self.limits)

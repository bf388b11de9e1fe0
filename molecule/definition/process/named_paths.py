"""Parse the user-named paths of `route`, `branch` and `parallel` steps.

Each path is a list of steps, or a map with `steps` and the path fields that the step's spec
declares.

Invariant: path names are unique within a step.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from molecule.component.config import Config
from molecule.component.spec import Spec
from molecule.definition.process.model import StepNode
from molecule.definition.process.step_scope import ParseSteps, StepScope
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader

_NAME: Final = re.compile(r"[a-z0-9][a-z0-9_-]{0,62}")


@dataclass(frozen=True, slots=True)
class NamedPathParser:
    """Parses the named paths of one step."""

    reader: ValueReader
    parse_steps: ParseSteps
    node: YamlNode
    spec: Spec
    where: str

    def read(
        self, scope: StepScope, paths: dict[str, tuple[StepNode, ...]]
    ) -> Mapping[str, Config] | None:
        """Parse the named paths and return each one's configuration, or None on error.

        The steps of each named path are added to `paths`, before the entries that it already has.
        """
        field = self.spec.named_paths
        if field is None:
            return {}
        reader, where = self.reader, f"{self.where}.{field}"
        field_node = self.node.items.get(field)
        if field_node is None:
            reader.report(
                self.node,
                self.where,
                f"{field} is missing",
                "add a map of path names to their steps",
            )
            return None
        if not reader.is_map(field_node, where):
            return None
        limit = reader.limits.paths_per_step_max
        if not 0 < len(field_node.items) <= limit:
            reader.report(
                field_node, where, f"must have from 1 to {limit} paths (paths_per_step_max)"
            )
        fixed = dict(paths)
        paths.clear()
        named: dict[str, Config] = {}
        for name, item in field_node.items.items():
            here = f"{where}.{name}"
            if not _NAME.fullmatch(name):
                reader.report(
                    item,
                    here,
                    f"{name!r} is not a valid path name",
                    "use at most 63 of a-z, 0-9, - and _, starting with a letter or digit",
                )
            elif name in self.spec.paths:
                reader.report(
                    item,
                    here,
                    f"{name} is reserved for a built-in path of this step",
                    "choose another name",
                )
            config = self._read_path(item, here, name, scope, paths)
            if config is not None:
                named[name] = config
        paths.update(fixed)
        return named if len(named) == len(field_node.items) else None

    def _read_path(
        self,
        node: YamlNode,
        where: str,
        name: str,
        scope: StepScope,
        paths: dict[str, tuple[StepNode, ...]],
    ) -> Config | None:
        reader, fields = self.reader, self.spec.path_fields
        if not fields:
            paths[name] = self.parse_steps(node, where, scope)
            return Config({})
        if not reader.is_map(node, where):
            return None
        reader.reject_unknown_fields(node, ("steps", *fields), where)
        if "steps" not in node.items:
            reader.report(node, where, "steps is missing", "add `steps:` with at least one step")
            return None
        paths[name] = self.parse_steps(node.items["steps"], f"{where}.steps", scope)
        return reader.config(node, fields, where)

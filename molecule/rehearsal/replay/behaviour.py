"""Recognise an edit that cannot change a result, whatever the input and the stored state are."""

from typing import Any, Final

from molecule.config import Limits
from molecule.definition.resources.build_results import RunnableProcess
from molecule.definition.syntax import safe_yaml
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.model.codec import lossless_json

_STEP_NOTES: Final = ("id", "label")
_PROCESS_NOTES: Final = ("description", "owner")


def describe(process: RunnableProcess, files: dict[str, str], limits: Limits) -> object:
    """Return a version without its comments, layout, step names and top-level `log` steps."""
    definition = process.definition
    steps = {
        (one.place.file, one.place.line, one.place.column) for one in definition.declared_steps()
    }
    # A nested step may be on a path that the replay never takes, and could fail there.
    places = (step.place for step in definition.steps if step.capabilities.only_logs)
    logs = {(one.file, one.line, one.column) for one in places}

    def plain(file: str, node: YamlNode, *, is_root: bool = False) -> Any:
        if node.kind == "list":
            return [
                plain(file, one)
                for one in node.elements
                if (file, one.line, one.column) not in logs
            ]
        if node.kind == "scalar":
            return repr(node.value), node.text
        is_step = (file, node.line, node.column) in steps
        notes = _PROCESS_NOTES if is_root else _STEP_NOTES if is_step else ()
        items = {name: plain(file, one) for name, one in node.items.items() if name not in notes}
        return items if notes else list(items.items())

    sources: dict[str, Any] = dict(files)
    for file in (definition.file, *definition.calls):
        if root := safe_yaml.load(files[file].encode(), Findings(file, limit=1), limits):
            sources[file] = plain(file, root, is_root=True)
    environment = process.environment
    settings = [environment.values, *map(environment.connections.get, definition.connections)]
    return sources, lossless_json.dumps(settings)

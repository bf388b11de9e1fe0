"""Suggest `if_grown` where a watched file that grows would repeat `once` effects."""

from collections.abc import Iterable, Iterator, Mapping

from molecule.component.formats.records import SINGLE_RECORD_FORMATS
from molecule.definition.authoring.overwritten_files import FILE_WATCHES
from molecule.definition.process.model import ProcessDefinition
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.model.effect import Effect
from molecule.model.errors import Finding


def suggest(
    definitions: Iterable[ProcessDefinition], roots: Mapping[str, YamlNode]
) -> Iterator[Finding]:
    """Yield a suggestion for each process that would run a whole grown file again."""
    for definition in definitions:
        trigger = definition.trigger
        if (
            trigger.type in FILE_WATCHES
            and not trigger.config.has("if_grown")
            and trigger.config.text("per") == "event"
            and trigger.config.text("format") not in SINGLE_RECORD_FORMATS
            and any(step.effect is Effect.ONCE for step in definition.all_steps())
        ):
            node = roots[definition.file].items["trigger"]
            what = "if a file grows after it was read, all its records run again"
            hint = "set `if_grown: new_records`, or `all_records` to hide this suggestion"
            yield Finding(definition.file, node.line, node.column, "trigger", what, hint)

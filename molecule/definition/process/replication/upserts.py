"""Run an `sql.upsert` of captured changes as a merge by `sql.write`, which can also delete."""

from dataclasses import replace

from molecule.component.spec import Spec
from molecule.component.writes import declared_by
from molecule.definition.process.model import StepNode
from molecule.definition.process.step_parser import StepParser
from molecule.definition.syntax.safe_yaml import YamlNode

_SHARED_FIELDS = ("table", "new_columns", "rounding", "ambiguous_dates", "time_offsets")


def as_write(step: StepNode, parser: StepParser) -> StepNode:
    """Return the equivalent write, or else the step itself."""
    merging_type = step.capabilities.merging_type
    if not merging_type or step.config.has("values"):
        return step
    place, component = (step.place.line, step.place.column), parser.registry.step(merging_type)

    def scalar(text: str) -> YamlNode:
        return YamlNode("scalar", *place, text, text)

    items = {name: scalar(step.config.text(name)) for name in _SHARED_FIELDS}
    items["key"] = YamlNode("list", *place, elements=list(map(scalar, step.config.texts("match"))))
    items["exactly_once"] = YamlNode("scalar", *place, value=False, text="false")
    spec, defaults = component.spec, replace(parser.defaults, settings=[])
    node = defaults.fill(YamlNode("map", *place, items=items), "step", component.type, spec.fields)
    config = parser.reader.config(node, spec.fields, step.path)
    if config is None or not isinstance(spec, Spec):
        return step
    write = component.make(config)
    return replace(
        step,
        spec=spec,
        component=write,
        config=config,
        effect=write.effect,
        writes=declared_by(write),
        type=component.type,
    )

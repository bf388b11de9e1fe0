"""Check `undo`, the steps that compensate for a step's effect.

Compensation runs when the result is no longer needed, so only simple steps are allowed: no nested
paths, waits or exits.

Invariant: the worker that fails an execution can run its compensation. A process that can be ended
without a worker therefore cannot use `undo`.
"""

from collections.abc import Sequence

from molecule.component.capabilities import CoreCapabilities
from molecule.component.registry import Component
from molecule.component.spec import Spec
from molecule.definition.process.model import Options, StepNode
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader


def check_step(reader: ValueReader, node: YamlNode, where: str, component: Component) -> None:
    """Report a step that is not allowed inside `undo`."""
    spec = component.spec
    if not isinstance(spec, Spec):
        return
    has_paths = spec.paths or spec.named_paths or spec.calls
    build = component.build
    ends = spec.returns or (
        isinstance(build, type) and issubclass(build, CoreCapabilities) and build.ends_path
    )
    if has_paths or spec.waits or ends:
        what = (
            f"{component.type} is not allowed inside `undo`, whose steps cannot have nested "
            "steps, wait or exit"
        )
        reader.report(node, where, what, "use connector operations and simple steps such as map")
    if "undo" in node.items:
        reader.report(
            node.items["undo"], f"{where}.undo", "a step inside `undo` cannot have its own `undo`"
        )


def check_options(
    root: YamlNode, reader: ValueReader, options: Options, steps: Sequence[StepNode]
) -> None:
    """Report options that can end an execution while no worker is running it."""
    if not any(step.undo for top in steps for step in top.all_steps()):
        return
    for name, value in (("failover", options.failover), ("overlap", options.overlap)):
        if value in ("fail", "replace"):
            what = (
                f"{value} cannot be used with `undo`: it ends executions while no worker is "
                "running them, so the undo steps would never run"
            )
            reader.report(root.items["options"].items[name], f"options.{name}", what)

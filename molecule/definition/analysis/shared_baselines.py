"""Make runs take turns if each would otherwise add the same changes of a `diff` step."""

from molecule.definition.process.model import ProcessDefinition
from molecule.model.runtime.versions import version_traits


def traits(definition: ProcessDefinition) -> dict[str, bool]:
    """Return the traits that replace the default turns, and those of `concurrency`.

    A write without a record key learns what another run has sent only when that run has ended.
    """
    options, plan = definition.options, definition.progress
    if plan.receivers.keys() <= plan.inherited.keys() or options.fast_failover:
        return {}
    waits_for_itself = any(
        one.config.template("process").shape == definition.name
        for one in definition.all_steps()
        if one.capabilities.starts_process and one.component.waits_for_end
    )
    if waits_for_itself or options.overlap in ("allow", "skip", "replace"):
        return {}
    return {version_traits.TAKES_TURNS: True, version_traits.PASSES_PARKED_RUN: False}

"""Find the progress of a process that a restore rolls back, and that another cluster lacks."""

from molecule.component.purposes import Store
from molecule.definition.analysis import step_roles
from molecule.definition.analysis.record_safety import own_source
from molecule.definition.process.model import ProcessDefinition
from molecule.model.runtime.versions import version_traits


def traits(definition: ProcessDefinition, *, is_sync: bool) -> dict[str, bool]:
    """Return the traits. A trigger that declares nothing counts as keeping progress."""
    trigger = definition.trigger.capabilities
    delivers_new_input = trigger.consumes_input or trigger.can_start_at_end
    is_unknown = definition.trigger.consumes and not (delivers_new_input or trigger.is_schedule)
    steps = list(definition.all_steps())
    has_cursor = bool(definition.progress.bookmarks) or any(
        step_roles.has_cursor(step) or step.capabilities.compares_baseline for step in steps
    )
    has_once_per = any(step.once_per is not None for step in steps)
    has_table = any(step.capabilities.writes_store is Store.KEY_TABLE for step in steps)
    has_keys = has_once_per or has_table or any(step.capabilities.claims_keys for step in steps)
    # Lost keys repeat past work only if the process reads the old records again.
    needs_keys = has_keys and (trigger.is_schedule or own_source.find(definition) is not None)
    return {
        version_traits.KEEPS_POSITION: has_cursor or (has_table and needs_keys),
        version_traits.HAS_ONCE_PER: has_once_per,
        **{
            f"{version_traits.KEEPS_DECISIONS}{one.path}={one.component.keeps_decision_ms}": True
            for one in steps
            if one.capabilities.asks_once_per
        },
        **{
            f"{version_traits.UNTIMED_QUESTION}{one.path}": True
            for one in steps
            if one.capabilities.asks_once_per and one.timeout_ms is None
        },
        version_traits.KEEPS_WATERMARK: trigger.can_start_at_end,
        version_traits.KEEPS_PROGRESS: is_sync or is_unknown or has_cursor or needs_keys,
    }

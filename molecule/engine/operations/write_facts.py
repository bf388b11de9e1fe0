"""Describe a keyed write, so that the worker can place it among the other writes of its records."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.definition.analysis import step_roles
from molecule.engine.flow import step_contexts
from molecule.engine.protocol.instructions import BlockInput, WriteFacts
from molecule.engine.state.frames import Effects, Paused
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.effect import REWRITE_MARK
from molecule.model.errors import StepError
from molecule.model.records import due_times


def block_input(run: Run, frame: Effects) -> BlockInput:
    """Return what the steps inside the current request need to run."""
    names_of = step_contexts.NameResolver(run, frame.sequence).names
    document = frame.sequence.documents[frame.next]
    return BlockInput(document, names_of, run.process.tables, inspect=run.inspect)


def describe(run: Run, frame: Effects, later: Document | None = None) -> WriteFacts | None:
    """Return the facts about the current or a later request, or None if its order is irrelevant."""
    definition, node = run.process.definition, frame.node
    plans = definition.write_order.writes
    plan = plans.get(node.path)
    if plan is None and node.members:
        plan = next((one for path, one in plans.items() if step_roles.is_inside(path, node)), None)
    # The first request of an ordered batch carries the writes of all its steps.
    if plan is None and not (plans and definition.batching.orders_writes):
        return None
    document = frame.sequence.documents[frame.next] if later is None else later
    suffix = step_contexts.key_suffix(run, frame.sequence)
    is_repeated = plan is not None and plan.is_repeated
    renewal = run.key_renewal or ""
    if not (renewal.startswith(REWRITE_MARK) or (plan and plan.follows_list)):
        renewal = ""
    edit = document.id.partition(".")[0].partition("~")[2]
    return WriteFacts(
        document,
        step_contexts.names(run, frame.sequence, document) if node.names_own_records else None,
        edit + (("" if is_repeated else suffix) or renewal),
        suffix if is_repeated else "",
        run.is_redrive,
        bool(run.dead_letter_count or run.caught_errors),
        bool(definition.write_order.scheduling_waits) or due_times.PROPERTY in document.properties,
        _event(run, document),
        has_dead_letters=run.dead_letter_count > 0,
    )


def _event(run: Run, document: Document) -> Mapping[str, Any] | None:
    trigger = (run.inputs[0] if run.inputs else document).properties.get(TRIGGER_PROPERTY)
    event = trigger.get("record") if isinstance(trigger, Mapping) else None
    return event if isinstance(event, Mapping) else None


def after_wait(run: Run, frame: Paused, document: Document) -> Document:
    """Return a document that has waited, with its due time if its own data has set that."""
    due_time, input_ms = frame.node.capabilities.due_time, run.facts.input_ms
    is_scheduled = frame.node.path in run.process.definition.write_order.scheduling_waits
    if due_time is None or not (is_scheduled and input_ms):
        return document
    # A repair waits again. Counting from its own start would make its old data the newest.
    names = replace(step_contexts.names(run, frame.sequence, document), now_ms=input_ms)
    try:
        due_ms = due_time(document, names)
    except StepError:
        return document
    return due_times.scheduled(document, due_ms) if due_ms > input_ms else document

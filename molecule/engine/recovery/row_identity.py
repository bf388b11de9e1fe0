"""Carry out a process's `RereadPlan`: renew effect keys, and have rows matched by content."""

import hashlib

from molecule.data.lists.document_lists import DocumentList
from molecule.definition.analysis import step_roles
from molecule.engine.flow import step_accounting, step_contexts
from molecule.engine.protocol.events import BatchesRan
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import MatchRows, StepNote
from molecule.engine.recovery import resume_points
from molecule.engine.state.frames import Foreach, Running, Sequence
from molecule.engine.state.run_state import Run
from molecule.model.effect import REWRITE_MARK
from molecule.model.naming.ids import EffectKey


def renew_keys(run: Run) -> None:
    """Choose new keys for overwriting steps, if a run without a checkpoint is not the first."""
    definition, facts = run.process.definition, run.facts
    if not (definition.rereads.renewed and facts.has_key_sets):
        return
    run.key_renewal = run.key_renewal or ""
    if facts.begins_at and _continues_read(run):
        return
    is_restart = run.may_repeat and definition.options.failover == "restart"
    if _is_retry(run) or is_restart:
        name = f"{facts.execution} {run.now_ms if is_restart else ''}"
        mark = REWRITE_MARK if run.key_renewal.startswith(REWRITE_MARK) else "~"
        run.key_renewal = f"{mark}{int.from_bytes(hashlib.sha256(name.encode()).digest()[:6])}"


def start_matching(run: Run, sequence: Sequence, input_depth: int) -> bool:
    """Have the output of the previous step matched; return False if that is not needed."""
    node, documents = sequence.steps[sequence.index - 1], sequence.documents
    source = run.process.definition.rereads.sources.get(node.path)
    is_lookup = documents.count == 1 or all(item.id.endswith(".0") for item in documents)
    is_lookup = is_lookup and not (run.may_repeat or _is_retry(run))  # It may have been a list.
    if source is None or not documents or (is_lookup and not source.is_always_list):
        sequence.unmatched_depth = None
        step_accounting.on_matched(run, node, documents, is_reread=False)
        return False
    # Otherwise a new owner could read other rows, and take that for a change of the source.
    if source.combined_by and run.waits_for_commit(sequence):
        return True
    is_one_of_many = source.combined_by or _is_in_foreach(sequence)
    parent = documents[0].id.rpartition(".")[0] if is_one_of_many else ""
    name = EffectKey(f"{node.path}/{parent}{step_contexts.iterations_at(run, sequence)}")
    context = step_contexts.for_batch(run, sequence, node, documents[0])
    sequence.inner = frame = Running(sequence, node)
    call = MatchRows(
        run.next_number(),
        node,
        tuple(documents),
        context,
        name=name,
        source=source,
        input_depth=input_depth,
    )
    run.call(frame, call)
    return True


def on_matched(run: Run, frame: Running, event: BatchesRan) -> None:
    """Continue with the matched rows."""
    sequence, node, outcome = frame.sequence, frame.node, event.outputs
    if sequence.dropped:
        return
    sequence.inner = sequence.unmatched_depth = None
    if isinstance(outcome, Failure):
        sequence.index -= 1
        resume_points.refuse(run, f"the rows of step {node.path} could not be recognised")
        run.fail_step(sequence, outcome)
        return
    for detail in event.notes:
        note = StepNote(node.path, node.type, run.now_ms, event.duration_us, 0, 0, detail=detail)
        run.record_in_timeline(sequence, node, note)
    is_reread = [one.id for one in outcome.onward] != [one.id for one in sequence.documents]
    sequence.documents = DocumentList(outcome.onward)
    step_accounting.on_matched(run, node, sequence.documents, is_reread=is_reread)
    run.ready.append(sequence)


def _continues_read(run: Run) -> bool:
    """Return whether a redrive starts after all reads, each of which had one set of keys."""
    definition = run.process.definition
    causes = {path for paths in definition.rereads.renewed.values() for path in paths}
    passed = {step.path for step in step_roles.before(definition.steps, run.facts.begins_at)}
    retrying = [step for step in definition.all_steps() if step.retries_body]
    return causes <= passed and not any(
        step_roles.is_inside(path, block) for path in causes for block in retrying
    )


def _is_retry(run: Run) -> bool:
    return run.facts.origin != (run.facts.part_of or run.facts.execution)


def _is_in_foreach(sequence: Sequence) -> bool:
    block = sequence.parent
    while block is not None and not isinstance(block, Foreach):
        block = block.sequence.parent
    return block is not None

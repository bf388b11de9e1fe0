"""Keep the changes that `diff` outputs again from repeating an effect that has no record key.

A write of many rows cannot afford a key for each, so it reports their positions instead.

Invariant: the commit that holds a request's intent also reports its change as in doubt, so the next
execution learns of it however this one ends.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final

from molecule.data.lists.packed_lists import packed_id
from molecule.data.record_journal.journal import Kind
from molecule.definition.process.model import ChangeReceiver, StepNode
from molecule.engine.accounting import entries
from molecule.engine.accounting import failures as failure_accounting
from molecule.engine.flow import record_marks, record_names, step_contexts, step_outcomes
from molecule.engine.flow.failures import dead_letter_parents
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Effects, Stage, walk
from molecule.engine.state.run_state import Run
from molecule.model.document import Document, is_batch
from molecule.model.effect import Effect, ErrorClass
from molecule.model.encoding import sent_changes
from molecule.model.encoding.sent_changes import ALL, Changes

MAY_REPEAT: Final = "change_may_repeat"
REVERTED: Final = "change_reverted"
_MESSAGES: Final = {
    MAY_REPEAT: "an execution that did not complete may have sent this change already; check the "
    "target, then use `molecule repair` with --skip {step} if it has, or else with --repeat",
    REVERTED: "an execution that did not complete has sent a change that the source has since "
    "taken back; correct the target, then discard this dead letter",
}


def on_compared(run: Run, diff: StepNode, repeats: Mapping[str, Changes]) -> None:
    """Start with a new output of `diff`, given the changes to leave out by the names of steps."""
    for path, receiver in run.process.definition.progress.receivers.items():
        if receiver.diff == diff.path:
            run.held.sent.pop(path, None)
            run.held.repeats.pop(path, None)
            run.announced_keys.pop(path, None)
            if any(changes := repeats.get(receiver.name, Changes())):
                run.held.repeats[path] = changes
                run.warnings[path] = "warning: changes that are not new to this step were left out"


def should_send(run: Run, frame: Effects, document: Document) -> bool | Failure:
    """Return False if the document bypasses the step, or the failure for its dead letter."""
    receiver, changes = _receiver(run, frame), run.held.repeats.get(frame.node.path)
    if receiver is None or changes is None or record_marks.has_key(run, frame.node, document):
        return True
    return _decide(receiver, changes, frame, document)


def selector(run: Run, frame: Effects) -> Callable[[Document], bool | Failure] | None:
    """Return `should_send` for the shell, which reads the rest of an appended list."""
    receiver, changes = _receiver(run, frame), run.held.repeats.get(frame.node.path)
    if receiver is None or changes is None or not _appends_changes(frame):
        return None
    return partial(_decide, receiver, changes, frame)


def _appends_changes(frame: Effects) -> bool:
    return frame.node.appends_list and frame.node.effect is not Effect.ONCE


def _decide(
    receiver: ChangeReceiver, changes: Changes, frame: Effects, document: Document
) -> bool | Failure:
    if _appends_changes(frame) and document.id.endswith(step_contexts.empty_id_suffix(frame.node)):
        return True
    own = _changes_of(receiver, frame, [document.id])
    bits = own.done | own.in_doubt
    if not (changes.done | changes.in_doubt) & bits:
        return True
    bypasses = bool(changes.done & bits) and bits != ALL and receiver.can_skip
    if bypasses and not changes.in_doubt & bits:
        return False
    return failure(REVERTED if bypasses else MAY_REPEAT, frame.node.path)


def failure(code: str, path: str) -> Failure:
    """Return the failure for a change that a person must decide about."""
    return Failure(ErrorClass.TRANSIENT_UNKNOWN, code, _MESSAGES[code].format(step=path), path)


def set_aside(run: Run, frame: Effects, document: Document, failure: Failure) -> list[Document]:
    """Make a dead letter, whatever `on_error` is. A reverted change still reaches later writes."""
    run.held.keeps_letters = True
    failure_accounting.on_error(run, frame.sequence, document, Kind.REJECTED, failure.code)
    letter = dead_letter_parents.attach(run, frame.sequence, document)
    named = record_names.named(run, frame.node, document, failure)
    run.dead_letter(letter, named, stood_at=frame.node.path, counts=False)
    if failure.code == REVERTED:
        return [document]
    step_outcomes.mark_lost(frame.sequence, document)
    return []


def on_batch_started(run: Run, frame: Effects, items: Sequence[Document]) -> None:
    """Look up the changes of a batch, which cannot be read while its intent is committed."""
    if frame.needs_intent and (receiver := _receiver(run, frame)) is not None:

        def work() -> None:
            own = _changes_of(receiver, frame, run.lists.ids(items))
            frame.batch_changes = own.done | own.in_doubt

        entries.defer(run, items, work)


def on_sent(
    run: Run,
    frame: Effects,
    items: Sequence[Document],
    refused: Collection[int] = (),
    *,
    is_certain: bool = True,
) -> None:
    """Record that the step has sent these documents, without those at the indexes in `refused`."""
    if (receiver := _receiver(run, frame)) is None:
        return
    if frame.record is not None:
        run.held.sent.setdefault(frame.node.path, Changes())  # The record's key has the details.
        return

    def work() -> None:
        ids = (name for at, name in enumerate(run.lists.ids(items)) if at not in refused)
        new, old = _changes_of(receiver, frame, ids), run.held.sent.get(frame.node.path, Changes())
        if not is_certain:
            new = Changes(0, new.done | new.in_doubt)
        run.held.sent[frame.node.path] = Changes(
            old.done | new.done, old.in_doubt | new.in_doubt, old.keys
        )

    entries.defer(run, items, work)


def report(run: Run, *, is_complete: bool) -> dict[str, str]:
    """Return, for each `diff` step, the encoded changes that its `once` steps have sent.

    With `is_complete`, every write has been counted, so no later execution needs its keys.
    """
    receivers = run.process.definition.progress.receivers
    sent = {
        path: one._replace(keys=()) if is_complete else one for path, one in run.held.sent.items()
    }
    for path, bits in _in_flight(run) if receivers else ():
        done, in_doubt, _ = sent.get(path, Changes())
        sent[path] = Changes(done, in_doubt | (bits & ~done))
    by_diff: dict[str, dict[str, Changes]] = {}
    for path, receiver in receivers.items():
        by_diff.setdefault(receiver.diff, {})[receiver.name] = sent.get(path, Changes())
    return {diff: sent_changes.encode(steps) for diff, steps in by_diff.items()}


def _in_flight(run: Run) -> Iterator[tuple[str, int]]:
    for frame in (sequence.inner for root in run.roots for sequence in walk(root)):
        if not isinstance(frame, Effects) or (receiver := _receiver(run, frame)) is None:
            continue
        # An idempotent request has no intent, and its execution finds out by sending it again.
        if frame.record is not None or frame.node.effect is not Effect.ONCE:
            continue
        names: list[str] = list(frame.intended)
        is_open = frame.stage not in (Stage.IDLE, Stage.BACKING_OFF) or frame.key in run.open
        if frame.request is not None and is_open:
            document = frame.sequence.documents[frame.next]
            if is_batch(document):
                yield frame.node.path, frame.batch_changes or ALL
            else:
                names.append(document.id)
        if names:
            own = _changes_of(receiver, frame, names)
            yield frame.node.path, own.done | own.in_doubt


def _receiver(run: Run, frame: Effects) -> ChangeReceiver | None:
    receivers = run.process.definition.progress.receivers
    return receivers.get(frame.node.path) if run.facts.reports_deliveries else None


def _changes_of(receiver: ChangeReceiver, frame: Effects, names: Iterable[str]) -> Changes:
    """Return the changes that these documents are. Those of which one is a piece are in doubt."""
    marker, whole, pieces = f"{packed_id('', receiver.diff)}.", list[int](), list[int]()
    is_joint = frame.joint is not None and not _appends_changes(frame)
    for name in names:
        position, is_piece, _ = name.partition(marker)[2].partition(".")
        if receiver.is_combined or is_joint or not position.isdecimal():
            return Changes(0, ALL)
        (pieces if is_piece or receiver.is_looped else whole).append(int(position))
    return Changes(sent_changes.bits_of(whole), sent_changes.bits_of(pieces))

"""Keep a repair from putting old data over newer data, where the write log cannot.

That concerns writes without a key, and newer writes whose keys the log does not have.

The planner asks in these cases:

* A write has no key, and a later execution or another row of the same input may have written its
  record. A concurrency key, or `options.track` for single messages, narrows the search.
* A message has a `key`, because its consumer sees only the order of publication. If the key is a
  field of the input, only inputs with that key count.
* The write log lacks a newer execution's records, because it used an earlier version's key or was
  an exclusive load. A `source_version` avoids the question, unless the cluster keeps the versions
  and the failed execution lacked the setting.
* A newer document went to a statement without a key, which may have deleted the record.
* A watched file's corrected line has the same key as another line of that file.
* A manual process runs a script after a read with parameters, so its rows count as old as the
  input, and a later run has written them. With `--overwrite`, they count as new.
"""

from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from molecule.model.effect import Effect, WriteKind
from molecule.model.runtime.versions.repair_profile import StepProfile
from molecule.repair.facts import Case, Objection, RepairRequest, Risk

_CHECK: Final = (
    "check the target, and leave out what is outdated with `molecule repair --skip STEP`, or "
    "everything with --dismiss"
)
_ADVICE: Final = (
    f"{_CHECK}; a write with a key and a `source_version` leaves out older data by itself"
)
_MESSAGE_ADVICE: Final = (
    "if the consumer's write has a `source_version`, it leaves out an older message by itself"
)


class OrderCheck(NamedTuple):
    """The conflicts with newer writes, and the steps whose documents could not be compared."""

    objections: list[Objection]
    uncompared: tuple[str, ...]


def check(case: Case, request: RepairRequest, owed: Iterable[StepProfile]) -> OrderCheck:
    """Compare the steps that would run with the newer work of the process."""
    newer, ordered = case.newer, [one for one in owed if one.depends_on_order]
    steps = {one.path: one for one in ordered if not one.logged_key or one.path in newer.unchecked}
    steps = {path: one for path, one in steps.items() if not _compares_versions(case, one)}
    result = OrderCheck([], _uncompared(case, steps.values()))
    refusing = tuple(one.path for one in ordered if not _has_new_version(case, one))
    if case.refused_write and refusing and not request.skipped:
        reason = case.refused_write.partition(". Check")[0]
        result.objections.append(Objection(Risk.OVERWRITE, reason, refusing, _ADVICE))
    if not steps:
        return result
    conflicts = {path: newer.unchecked.get(path, newer.related) for path in steps}
    if paths := tuple(path for path, other in conflicts.items() if other):
        reason = f"execution {conflicts[paths[0]]} had newer data, which these steps may overwrite"
        is_sent = all(steps[path].kind is WriteKind.SEND for path in paths)
        advice = f"{_CHECK}; {_MESSAGE_ADVICE}" if is_sent else _ADVICE
        result.objections.append(Objection(Risk.OVERWRITE, reason, paths, advice))
    elif not newer.is_complete:
        reason = "not all later executions can be compared, so these steps may overwrite newer data"
        result.objections.append(Objection(Risk.OVERWRITE, reason, tuple(steps), _ADVICE))
    elif result.uncompared and (case.former_profile or case.profile).orders_writes:
        reason = "its batch cannot be compared, so these steps may overwrite a later message"
        result.objections.append(Objection(Risk.OVERWRITE, reason, result.uncompared, _ADVICE))
    elif paths := _followed_by_rows(case, result.uncompared):
        reason = (
            "a later row of its input may have the same record, which these steps may overwrite"
        )
        advice = f"{_CHECK}; with a `record_key`, later failures need no such check"
        result.objections.append(Objection(Risk.OVERWRITE, reason, paths, advice))
    if other := newer.running or ("" if request.may_overwrite else newer.running_newer):
        result.objections.append(busy(other))
    return result


def _compares_versions(case: Case, step: StepProfile) -> bool:
    """Return whether a write itself notices every newer write that the log may lack."""
    if step.undone_removals:
        return False  # A removal without a key leaves no version behind.
    return step.has_version_column or (step.has_source_version and not _has_new_version(case, step))


def _has_new_version(case: Case, step: StepProfile) -> bool:
    former = (case.former_profile or case.profile).steps.get(step.path)
    return step.has_source_version and not (former and former.has_source_version)


def _followed_by_rows(case: Case, uncompared: tuple[str, ...]) -> tuple[str, ...]:
    """Return the steps that have written other rows of the input, each of which may be later."""
    source = case.profile.source
    # A read returns each row of a worklist once, so no other row has the record that it marks.
    mark = source.mark if source else ""
    return tuple(
        path
        for path in uncompared
        if path != mark and (case.past.passed[path] or not case.past.is_complete)
        # The items of one request have no order.
        if not (case.profile.steps[path].reports_items and case.past.received[path] == 1)
    )


def _uncompared(case: Case, steps: Iterable[StepProfile]) -> tuple[str, ...]:
    """Return the steps that may already have written a later document with the same key."""
    if case.is_alone or not (case.letter or case.is_part):
        return ()
    counts = case.past.received.values()
    return tuple(
        one.path
        for one in steps
        if one.path in case.newer.unlisted_rows or one.path not in case.newer.unchecked
        if case.is_part or case.past.may_have_run(one.path)
        if not (one.kind is WriteKind.SEND and case.newer.message_keys == max(counts, default=-1))
    )


def later_reruns(case: Case, owed: Iterable[StepProfile]) -> Iterator[Objection]:
    """Object to sending a document that a rerun of its whole input may also have got."""
    single = tuple(one.path for one in owed if one.effect is Effect.ONCE or one.appends_list)
    if case.has_unclear_rerun and single:
        advice = "if it has, use `molecule repair --dismiss`"
        yield Objection(Risk.REPEAT, "a later run of its input may have performed", single, advice)


def busy(execution: str) -> Objection:
    """Return the objection to racing with an unfinished execution."""
    reason = f"execution {execution} has not finished, and may write the same records"
    return Objection(Risk.BUSY, reason, advice="repeat the command when it has finished")

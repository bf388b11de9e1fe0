"""Warn about misspelled variables, caches and indexes, and about values that may be lost.

A called process shares its callers' variables and caches, so it is checked as a part of each.
"""

from collections.abc import Iterator, Sequence

from molecule.component.purposes import Store
from molecule.definition.analysis.record_safety import own_source, turns
from molecule.definition.process.accepted_warnings import Question
from molecule.definition.process.model import OnError, ProcessDefinition, StateDefinition, StepNode
from molecule.definition.process.state_usage import CACHE, VARIABLE, Use, reads, written
from molecule.definition.syntax.findings import Refusal, did_you_mean
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.model.errors import Finding

_Warning = tuple[StepNode, str, str]


def warnings(definition: ProcessDefinition) -> Iterator[Finding]:
    """Yield the warnings for a process, including those in the files that it calls."""
    state, steps = definition.state, list(definition.all_steps())
    if state is None or definition.trigger.capabilities.is_called:
        return
    for kind, found in (
        (Refusal, _unknown_variables(state, steps)),
        (Refusal, _unknown_caches(steps)),
        (Finding, _misspelled_stores(state, steps)),
        (Finding, _not_kept(state, steps)),  # The execution fails, so no result is wrong.
    ):
        for step, what, hint in found:
            place, where = step.place, f"step {step.id}"
            caller = "" if place.file == definition.file else f", when called by {definition.name}"
            yield kind(place.file, place.line, place.column, where, what + caller, hint)
    code, intent = WarningCode.OVERWRITTEN_VARIABLE, "any of the values will do"
    races = (*_overwritten_concurrently(steps), *_overlapping_executions(definition, state))
    for step, what, hint in races:
        yield from Question(code, what, hint, intent).about(definition, step)


def _read_names(steps: Sequence[StepNode], kind: str) -> set[str]:
    return {use.name for step in steps for use in reads(step) if use.kind == kind and use.name}


def _unknown_variables(state: StateDefinition, steps: Sequence[StepNode]) -> Iterator[_Warning]:
    for step in steps:
        for name in sorted(_read_names([step], VARIABLE) - state.names):
            hint = did_you_mean(name, state.names, or_all=False)
            what = f"no step of this execution sets the variable {name}"
            yield step, what, hint or "set it with variable.set, or declare it under `variables`"
        if step.capabilities.writes_store is not Store.VARIABLES:
            continue
        others = state.declared | written((each for each in steps if each is not step), VARIABLE)
        for name, expression in step.config.expressions("set").items.items():
            if name not in others and expression.source.startswith(f"$variables.{name} +"):
                what = f"the variable {name} has no initial value, so adding to it gives nothing"
                yield step, what, f"add `variables: {{{name}: {{initial: 0}}}}`"


def _misspelled_stores(state: StateDefinition, steps: Sequence[StepNode]) -> Iterator[_Warning]:
    used = state.declared | _read_names(steps, VARIABLE)
    may_read_all = any(Use(VARIABLE, None) in reads(step) for step in steps)
    for step in steps:
        for name in sorted(written([step], VARIABLE) - used) if not may_read_all else ():
            if hint := did_you_mean(name, used & state.names, or_all=False):
                yield step, f"the variable {name} is set, but never read or declared", hint
        stores = (step.capabilities.reads_store, step.capabilities.clears_store)
        if Store.WORKER_CACHE in stores and step.config.text("cache") in written(steps, CACHE):
            what = f"{step.type} uses the worker's cache, not the one that cache.add fills"
            yield step, what, "use cache.find or cache.clear"


def _unknown_caches(steps: Sequence[StepNode]) -> Iterator[_Warning]:
    indexes: dict[str, set[str]] = {}
    for step in steps:
        for cache in written([step], CACHE):
            indexes.setdefault(cache, set()).update(step.config.expressions("indexes").items)
    for step in steps:
        uses = [use for use in reads(step) if use.kind == CACHE]
        if step.capabilities.clears_store is Store.EXECUTION_CACHE:
            uses.append(Use(CACHE, step.config.text("cache"), step.config.optional_text("index")))
        for _, name, index in uses:
            if name is not None and name not in indexes:
                what = f"no cache.add step of this execution fills the cache {name}"
                yield step, what, did_you_mean(name, indexes)
            elif name is not None and index is not None and index not in indexes[name]:
                what = f"the cache {name} has no index {index}"
                yield step, what, did_you_mean(index, indexes[name])


def _overwritten_concurrently(steps: Sequence[StepNode]) -> Iterator[_Warning]:
    """Warn about a step that reads what a concurrent one sets. An update in one step is atomic."""
    for block in steps:
        if not block.paths or block.capabilities.at_once == 1:
            continue
        paths = [
            [step for top in path for step in top.all_steps()] for path in block.paths.values()
        ]
        for path in paths:
            is_loop = block.spec.per == "block:each"
            rivals = [step for other in paths if is_loop or other is not path for step in other]
            for step, kind in ((step, kind) for step in path for kind in (VARIABLE, CACHE)):
                names = _read_names([step], kind) - written([step], kind)
                for name in sorted(names and names & written(rivals, kind)):
                    what = f"concurrent work in {block.id} may change the {kind} {name} at any time"
                    yield step, what, f"read it after {block.id}, or use a document property"


def _not_kept(state: StateDefinition, steps: Sequence[StepNode]) -> Iterator[_Warning]:
    """Warn about steps from which a new execution continues without values that it needs."""
    for position, step in enumerate(steps):
        if step.spec.at_top:
            kinds, successor = [VARIABLE, CACHE], "the execution that receives the list"
        elif step.on_error is OnError.DEAD_LETTER:
            kinds, successor = [CACHE], "a redrive of this step's dead letters"
        else:
            continue
        before, after = steps[:position], steps[position + step.spec.at_top :]
        for kind in kinds:
            names = written(before, kind) & _read_names(after, kind)
            if kind == VARIABLE:
                names -= {*state.persistent, *written(after, kind)}
            for name in sorted(names):
                what = f"{successor} will fail, because it does not have the {kind} {name}"
                yield step, what, "copy the values into the document before this step"


def _overlapping_executions(
    definition: ProcessDefinition, state: StateDefinition
) -> Iterator[_Warning]:
    """Warn if the options rule out the turns that protect a persistent variable."""
    options = definition.options
    by = options.concurrency_by
    is_ordered = options.overlap not in ("", "allow") if by is None else by.is_constant
    if not state.persistent or (is_ordered and options.concurrency_limit <= 1):
        return
    if turns.decide(definition, own_source.find(definition)).takes_turns:
        return
    for step in definition.all_steps():
        for name in sorted(written([step], VARIABLE).intersection(state.persistent)):
            what = f"executions that overlap would overwrite each other's persistent {name}"
            yield step, what, "remove `overlap` and `fast_failover` from the options"

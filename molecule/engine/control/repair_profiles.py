"""Derive a version's `RepairProfile` from what its components declare."""

from collections.abc import Iterator, Mapping
from itertools import pairwise, takewhile
from typing import Final

from molecule.component.batches.contract import BatchOperation, JointOperation
from molecule.component.contract import Table
from molecule.definition.analysis import block_members, rereads, step_roles
from molecule.definition.analysis.record_safety import decided_writes, own_source, repeatable_steps
from molecule.definition.process import state_usage
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.engine.control import start_at_step
from molecule.engine.recovery import mapping_digests, version_checks
from molecule.engine.state.frames import BODY
from molecule.expression.expression import Expression, Expressions
from molecule.expression.template import Template
from molecule.model.effect import Effect, WriteKind
from molecule.model.runtime.versions.repair_profile import RepairProfile, StepProfile

_ADDING: Final = (WriteKind.APPEND, WriteKind.SEND)


def profile_of(
    definition: ProcessDefinition, tables: Mapping[str, Table] | None = None
) -> RepairProfile:
    """Return the profile of a process."""
    return _Analysis(definition, tables or {}).profile()


class _Analysis:
    def __init__(self, definition: ProcessDefinition, tables: Mapping[str, Table]) -> None:
        self._mappings = mapping_digests.by_step(definition, tables)
        self._definition, self._top = definition, definition.steps
        self._every = every = list(step_roles.nested(definition.steps))
        self._writes = {one.path: one for one in every if step_roles.delivers(one)}
        self._removing = {one.path: rereads.removing_steps(every, one) for one in every}
        options = definition.options
        self._is_ordered = options.concurrency_by is not None and options.concurrency_limit <= 1
        self._sources = [one for one in every if step_roles.reads(one)]
        self._bookmarks = definition.progress.bookmarks
        self._decisions = decided_writes.find(definition.steps)
        self._needing_list = {one.path for one in every if self._needs_list(one)}

    def profile(self) -> RepairProfile:
        definition = self._definition
        steps = {one.path: self._step(one, at) for at, one in enumerate(definition.all_steps())}
        return RepairProfile(
            passes_reserved_rows=bool(definition.progress.early_writes)
            and (
                bool(definition.progress.bookmarks)
                or any(
                    steps[one.path].saves_progress and not one.capabilities.claims_keys
                    for one in self._every
                )
            ),
            has_bookmark=bool(self._bookmarks),
            source=own_source.find(definition),
            steps=steps,
            reads=definition.rereads.reads,
            reads_current=self._current_source() is not None,
            is_ordered=self._is_ordered,
            has_one_record=not (definition.trigger.batches_messages or definition.rereads.reads),
            lookup=self._lookup(),
            message_key=self._message_key(),
            has_forwarded_input=definition.trigger.capabilities.polls_cluster_queue,
            has_watched_rows=definition.trigger.capabilities.delivers_rows_once
            and not definition.trigger.capabilities.consumes_input,
            orders_writes=definition.batching.orders_writes,
            undoes=any(one.undo for one in self._every),
            compares_baseline=any(one.capabilities.compares_baseline for one in self._every),
            needs_file=tuple(
                one.path
                for one in self._every
                if one.path in self._needing_list or _has_total(one) or step_roles.combines(one)
            ),
        )

    def _step(self, node: StepNode, index: int) -> StepProfile:
        path, plan = node.path, self._definition.rereads
        places = start_at_step.locate(self._top, path)
        around = [place.node for place in places[:-1]]
        later = [*step_roles.nested([node]), *step_roles.after(self._top, path)]
        earlier = list(step_roles.before(self._top, path))
        is_write = path in self._writes
        logged = self._definition.write_order.writes.get(path) if self._has_one_key(node) else None
        decided_by, updates = self._decisions.get(path, ("", ()))
        stores_bookmark = any(path in one.puts for one in self._bookmarks.values())
        once_key, once_for_ms = self._once_key(node)
        members = list(filter(step_roles.delivers, step_roles.nested(node.members)))
        versioned = [node] if node.has_source_version else members
        sources = repeatable_steps.find(self._top, node)
        # A redrive can neither start inside such a block, nor know what its other paths have done.
        is_whole = not places or bool(start_at_step.entry_of(places))
        restart = None if is_whole else repeatable_steps.restart_of(self._definition, path)
        return StepProfile(
            path=path,
            index=index,
            outline=version_checks.outline(self._definition, index + 1),
            mapping=self._mappings[path],
            effect=node.effect,
            kind=node.writes.kind if is_write else None,
            depends_on_order=is_write and self._depends_on_order(node),
            logged_key=f"{logged.target} {sorted(logged.key)}{node.writes.key_kind}"
            if logged
            else block_members.logged_key(node, self._definition.write_order),
            logged_targets=tuple(
                one.target
                for one in self._definition.write_order.writes.values()
                if path in (one.step.path, one.block)
            ),
            reapplies_writes=node.effect is Effect.IDEMPOTENT
            and node.capabilities.reapplies_writes,
            appends_list=node.appends_list,
            relies_on_keys=is_write and rereads.relies_on_keys(node),
            has_own_key=node.effect_key is not None,
            needs_reads=path in plan.keyed,
            is_refreshed=path in plan.refreshed,
            removed_by=plan.unpaired.get(path, ()),
            # A bookmark in a key table moves at once, even if its execution then fails.
            consumes_source=(is_write and self._consumes_source(node)) or stores_bookmark,
            stores_bookmark=stores_bookmark,
            saves_progress=version_checks.is_released_on_failure(node) or path in self._bookmarks,
            can_skip=is_write
            and node.output.mode is OutputMode.KEEP
            and not node.undo
            and not (node.joins_rows and node.writes.records is None),
            has_stable_keys=node.effect_key is None
            and not any(one.spec.per == "block:rounds" for one in around)
            and not any(one.path in plan.reads or step_roles.combines(one) for one in earlier),
            shares_intents=isinstance(node.component, BatchOperation | JointOperation),
            skips_sent_changes=path in self._definition.progress.receivers,
            is_loop=node.spec.per == "block:rounds",
            once_key=once_key,
            reports_items=node.capabilities.reports_items,
            once_for_ms=once_for_ms,
            has_source_version=bool(versioned) and all(x.has_source_version for x in versioned),
            has_version_column=bool(versioned) and all(x.writes.version_column for x in versioned),
            undone_removals=tuple(self._undone_removals(node)) if is_write else (),
            alternatives=tuple(x.path for x in self._writes.values() if self._excludes(node, x)),
            has_unclear_age=path in self._definition.write_order.unclear_ages,
            starts_process=_started_process(node),
            reads_current=node.spec.reads_current,
            has_once_per=node.once_per is not None,
            once_per_length=node.once_per.length if node.once_per else 0,
            has_verify=node.verify is not None,
            is_final=step_roles.is_final(node),
            joins_rows=node.joins_rows
            or node.capabilities.reports_items
            or any(map(step_roles.combines, earlier)),
            is_once_per_change=node.once_per is None
            and any(one.capabilities.compares_baseline for one in earlier),
            is_rewritable=path in plan.rewritable,
            decided_by=decided_by,
            updates=updates,
            rewinds_to=self._rewinds_to(earlier),
            is_lookup=repeatable_steps.is_lookup(node),
            sources=() if is_whole else sources.repeatable,
            passed_writes=sources.writes,
            has_lost_lookup=sources.has_lost_lookup,
            restarts_at=restart.step if restart else "",
            row_place=restart.place if restart else "",
            restart_writes=restart.writes if restart else (),
            is_mapped=bool(restart and restart.is_mapped),
            entry=start_at_step.entry_of(places) if places else path.rpartition("/")[0],
            needs_list=tuple(self._needing_list_among(later, around)),
            compares_list=tuple(
                one.path for one in later[1:] if one.kind == "operation" and one.spec.per == "list"
            ),
            ran_anyway=tuple(_effects_despite_failure(around)),
            undoable=tuple(one.path for one in earlier if one.undo),
            undoable_in_try=tuple(_undoable_in_try(places, earlier)),
        )

    def _once_key(self, node: StepNode) -> tuple[str, int]:
        if (own := node.once_per) is not None:
            return f"{own.name} {own.key.source}", own.keep_ms
        inherited = self._definition.progress.inherited.get(node.path)
        if inherited is None or inherited.is_split:
            return "", 0
        tracker = next(one for one in self._every if one.path == inherited.tracker)
        sources = (one.source for one in state_usage.expressions_in(tracker.config))
        return " ".join((inherited.source, inherited.name, *sources)), inherited.keep_ms

    def _rewinds_to(self, earlier: list[StepNode]) -> int:
        changing = {
            one.path for one in earlier if decided_writes.reshapes(one) or one.is_unrepeatable
        }
        numbered = enumerate(self._definition.all_steps(), 1)
        return max((number for number, one in numbered if one.path in changing), default=0)

    def _depends_on_order(self, write: StepNode) -> bool:
        kind = write.writes.kind
        if kind in _ADDING:
            is_in_order = self._is_ordered or bool(write.writes.ordering_key)
            return bool(self._removing[write.path]) or (kind is WriteKind.SEND and is_in_order)
        return not write.writes.is_private

    def _lookup(self) -> str:
        for step in takewhile(lambda one: one.path not in self._writes, self._every):
            is_read = step in self._sources and step.output.mode is OutputMode.REPLACE
            if is_read and (step.spec.reads_current or step.spec.over_http):
                return step.path
        return ""

    def _message_key(self) -> tuple[tuple[str, ...], ...]:
        order = self._definition.write_order
        if not order.message_key:
            return ()
        own = order.input_key
        has_same_key = own is not None and own.is_exact and tuple(own.paths) == order.message_key
        is_covered = (
            one.writes.ordering_key or (has_same_key and one.path in order.writes)
            for one in self._writes.values()
            if self._depends_on_order(one)
        )
        return order.message_key if all(is_covered) else ()

    def _excludes(self, step: StepNode, other: StepNode) -> bool:
        return any(rereads.are_alternatives(block, step, other) for block in self._every)

    def _undone_removals(self, write: StepNode) -> Iterator[str]:
        logged = self._definition.write_order.writes
        for one in self._writes.values() if write.path in logged else ():
            is_keyless = one.path not in logged and one.connection == write.connection
            # A document that passes both has put its record into the log.
            is_instead = one.when or write.when or self._excludes(write, one)
            if is_keyless and is_instead and rereads.may_remove(one.writes, write.writes):
                yield one.path

    def _has_one_key(self, write: StepNode) -> bool:
        """Return False if another step may write the same record under another kind of key."""
        own = write.writes
        return not own.key_kind or all(
            one.writes.key_kind in ("", own.key_kind)
            for one in self._every
            if (one.connection, one.writes.targets) == (write.connection, own.targets)
        )

    def _consumes_source(self, write: StepNode) -> bool:
        may_consume = write.writes.consumes or write.writes.kind is WriteKind.UNKNOWN
        return may_consume and any(
            one.path in self._definition.rereads.reads and one.connection == write.connection
            for one in step_roles.before(self._top, write.path)
            if write.path not in self._definition.rereads.refreshed
        )

    def _needs_list(self, node: StepNode) -> bool:
        """Return whether a target goes wrong if the step gets its list in several parts."""
        if node.path in self._writes:
            is_removing = any(node is one for each in self._removing.values() for one in each)
            return is_removing or node.writes.kind in (WriteKind.REPLACE, WriteKind.CLEAR)
        if node.spec.per != "list" or node.spec.by_row or node.kind == "operation":
            return False
        following = step_roles.after(self._top, node.path)
        writes = [one.writes for one in following if one.path in self._writes]
        if not (node.spec.divisible or _has_total(node)):
            return bool(writes)
        return not node.spec.keeps and not all(
            (one.kind in _ADDING and not one.only_creates)
            or one.is_private
            or (one.by_row and self._gets_list(node))
            for one in writes
        )

    def _gets_list(self, combining: StepNode) -> bool:
        """Return whether all later steps take a combined list as it is, and compute no total."""
        return all(
            one.path in self._writes and _is_fixed(one)
            for one in step_roles.after(self._top, combining.path)
        )

    def _needing_list_among(self, later: list[StepNode], around: list[StepNode]) -> Iterator[str]:
        # A later loop gives each document a list of its own.
        own_loops = [one for one in later if _is_foreach(one) and one.component.size == 1]
        for node in later:
            if any(step_roles.is_inside(node.path, loop) for loop in own_loops):
                continue
            is_looped = any(_is_foreach(b) and step_roles.is_inside(node.path, b) for b in around)
            if node.path in self._needing_list or (_has_total(node) and is_looped):
                yield node.path

    def _current_source(self) -> StepNode | None:
        """Return the read whose present data all writes get, if there is one."""
        source = next((one for one in self._sources if one.output.mode is OutputMode.REPLACE), None)
        if source is None or source.when is not None or source.effect is not Effect.PURE:
            return None
        fed = {one.path for one in step_roles.after(self._top, source.path)}
        fed |= {one.path for path in fed for one in self._removing[path]}
        is_current = source.spec.reads_current or _is_fixed(source)
        ordered = (one for one in self._writes.values() if self._depends_on_order(one))
        return source if is_current and all(one.path in fed for one in ordered) else None


def _started_process(node: StepNode) -> str | None:
    if not node.capabilities.starts_process:
        return None
    name = node.config.template("process")
    return str(name.shape) if name.fixed else ""


def _is_fixed(node: StepNode) -> bool:
    """Return whether a step's settings have no expression."""
    return not any(
        isinstance(value, Expression)
        or (isinstance(value, Expressions) and value.items)
        or (isinstance(value, Template) and not value.fixed)
        for value in node.config.all_values()
    )


def _is_foreach(node: StepNode) -> bool:
    return node.spec.per == "block:each"


def _has_total(node: StepNode) -> bool:
    return node.capabilities.carries_state


def _effects_despite_failure(around: list[StepNode]) -> Iterator[str]:
    for block in around:
        if block.spec.per == "block:rounds":
            # If iterations feed each other, new data would get the keys of earlier iterations.
            unsafe = {Effect.ONCE, *([Effect.IDEMPOTENT] if block.component.feeds_back else [])}
            yield from (one.path for one in block.all_steps() if one.effect in unsafe)
        final = (one for step in block.paths.get("finally", ()) for one in step.all_steps())
        yield from (one.path for one in final if one.effect is Effect.ONCE or one.appends_list)


def _undoable_in_try(
    places: list[start_at_step.StepLocation], earlier: list[StepNode]
) -> Iterator[str]:
    tries = [
        above.node
        for above, place in pairwise(places)
        if above.node.spec.per == "block" and place.name == BODY
    ]
    for one in earlier:
        if one.undo and any(step_roles.is_inside(one.path, block) for block in tries):
            yield one.path

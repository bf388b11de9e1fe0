"""Plan how the writes of each record are kept in order, from what the steps declare."""

from collections.abc import Iterable
from dataclasses import replace
from itertools import dropwhile

from molecule.component.data_flow import Records
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.definition.analysis import (
    block_members,
    discarded_results,
    exclusive_conditions,
    origins,
    rereads,
    step_roles,
)
from molecule.definition.analysis.lineage import Lineage
from molecule.definition.analysis.origins import Origin
from molecule.definition.analysis.record_safety import scheduling_waits
from molecule.definition.analysis.record_safety.verdicts import Verdict, first_match
from molecule.definition.process.model import (
    OrderedWrite,
    OutputMode,
    ProcessDefinition,
    StepNode,
    WriteOrder,
)
from molecule.definition.process.state_usage import expressions_in
from molecule.model.effect import Effect, WriteKind
from molecule.model.records.record_labels import InputKey

_REPLACING = (WriteKind.OVERWRITE, WriteKind.DELETE, WriteKind.REPLACE)
_EVENT_KEY = (origins.PROPERTIES, TRIGGER_PROPERTY, "record", "key")


def plan(definition: ProcessDefinition) -> WriteOrder:
    """Return the plan of a process. A replication orders its own changes."""
    every = list(block_members.in_place_of_blocks(step_roles.nested(definition.steps)))
    ordered = (_names_records(x) or _merges_unnamed(x) or x.writes.ordering_key for x in every)
    if definition.row_shape or not any(ordered):
        order = WriteOrder()
    else:
        order = _Analysis(definition, every).plan()
    return replace(order, scheduling_waits=scheduling_waits.find(definition, order.writes))


def has_event_versions(definition: ProcessDefinition) -> bool:
    """Return whether the trigger names the source version of each event."""
    trigger = definition.trigger
    return trigger.capabilities.serves_api and trigger.config.has("source_version")


def hands_over_input(definition: ProcessDefinition) -> bool:
    """Return whether the process passes documents to others, and never ones that it has read."""
    handovers = [x for x in step_roles.nested(definition.steps) if x.capabilities.hands_over]
    earlier = (one for step in handovers for one in step_roles.before(definition.steps, step.path))
    return bool(handovers) and not any(
        step_roles.reads(one) and one.output.mode is OutputMode.REPLACE for one in earlier
    )


def supplies_records(definition: ProcessDefinition, read: StepNode) -> Verdict:
    """Decide whether the read supplies the records, even if a script may also see the input."""
    trigger, lists = definition.trigger.capabilities, definition.rereads.reads
    steps = (read, *step_roles.after(definition.steps, read.path))
    has_progress = read.path in lists and any(map(step_roles.saves_progress, steps))
    drops_input = read is definition.steps[0] and not any(expressions_in((read.when, read.config)))
    return first_match(
        (has_progress, True, "the process saves its progress through the rows"),
        (trigger.is_schedule, True, "a schedule brings no data"),
        # In these two cases the read may be a lookup that is written with older input.
        (not trigger.only_starts, False, "the trigger brings records"),
        (definition.reads_parent, False, "`$parent` keeps the input"),
        (lists.get(read.path), True, "it reads the list of a load"),
        # A first step without expressions cannot be a lookup for the input, which it replaces.
        (drops_input, True, "it discards the input"),
        otherwise=(False, "it may be a lookup for the input"),
    )


def _names_records(step: StepNode) -> bool:
    declared = step.writes
    if not step_roles.delivers(step) or declared.kind not in _REPLACING or declared.is_private:
        return False
    is_table = declared.kind is WriteKind.REPLACE and step.joins_rows
    return bool(
        step.record_key or declared.records or (is_table and step.component.has_fixed_target)
    )


def _merges_unnamed(step: StepNode) -> bool:
    """Return whether the step overwrites rows by keys that the write log does not get."""
    declared = step.writes
    is_keyed = declared.by_row and declared.kind in (WriteKind.OVERWRITE, WriteKind.DELETE)
    return (
        (is_keyed or declared.hides_keys)
        and step_roles.delivers(step)
        and not (declared.is_private or _names_records(step))
    )


class _Analysis:
    def __init__(self, definition: ProcessDefinition, every: list[StepNode]) -> None:
        self._definition, self._top, self._every = definition, definition.steps, every
        self._lineage = Lineage(definition)
        self._steps = {one.path: one for one in definition.declared_steps()}
        self._deletions = {
            one.path: [x for x in rereads.removing_steps(every, one) if _names_records(x)]
            for one in every
        }
        """For each write, the steps that first delete its rows by the key of their parent."""

    def plan(self) -> WriteOrder:
        ordered = [one for one in self._every if _names_records(one) or self._parent(one)]
        writes = {one.path: self._write(one) for one in ordered if not self._is_temporary(one)}
        if has_event_versions(self._definition):
            writes = {path: self._with_event(one, writes) for path, one in writes.items()}
        allows_overlap = self._definition.options.overlap == "allow"
        return WriteOrder(
            writes=writes,
            reads=frozenset(filter(None, map(self._current_read, ordered))),
            input_key=None
            if allows_overlap
            else self._turns() or self._input_key(list(writes.values())) or self._message_key(),
            allows_overlap=allows_overlap,
            message_key=self._copied_message_key(),
            unclear_ages=frozenset(x for x, one in writes.items() if self._has_unclear_age(one)),
            has_messages=self._definition.trigger.batches_messages,
        )

    def _write(self, step: StepNode) -> OrderedWrite:
        declared, parent = step.writes, self._parent(step)
        earlier = list(step_roles.before(self._top, step.path))
        children = [one for one in self._every if step in self._deletions[one.path]]
        is_repeated = any(
            one.spec.per == "block:rounds" and step_roles.is_inside(step.path, one)
            for one in self._every
        )
        is_tabular = declared.is_tabular and step.record_key is None
        blocks = (x for x in self._steps.values() if x.members)
        sender = next((x for x in blocks if step_roles.is_inside(step.path, x)), step)
        opacity = self._opacity(step, sender, parent)
        return OrderedWrite(
            step=step,
            index=self._every.index(step),
            target=f"{step.connection or ''} {' '.join(declared.targets)}",
            is_tabular=is_tabular,
            key=_folded(declared.key if is_tabular and _names_records(step) else ()),
            parent_key=_folded(parent.writes.key if parent else ()),
            follows_read=any(map(self._current_read, (step, *children))),
            follows_list=any(one.path in self._definition.rereads.reads for one in earlier),
            is_repeated=is_repeated,
            is_reordered=is_repeated or any(one.capabilities.sorts_rows for one in earlier),
            is_interleaved=self._definition.batching.orders_writes,
            block="" if sender is step else sender.path,
            takes_list=declared.kind is WriteKind.REPLACE,
            reapplies=sender.effect is Effect.IDEMPOTENT and sender.capabilities.reapplies_writes,
            skips_written=sender.effect is Effect.ONCE
            or sender.effect_key is not None
            or any(one.capabilities.claims_keys for one in earlier),
            can_skip=not discarded_results.uses_result(self._definition, step)
            or bool(declared.skipped_result),
            is_opaque=opacity.holds,
            opacity_reason=opacity.reason,
            version_column=declared.version_column.casefold(),
            stores_versions=step.source_version is not None or self._remembers_deletes(step),
        )

    def _with_event(self, write: OrderedWrite, writes: dict[str, OrderedWrite]) -> OrderedWrite:
        """Apply the event's version, unless the write has newer data or cannot be left out."""
        # A deletion and the rows that replace it are written or left out together.
        head = self._parent(write.step) or write.step
        together = [x for x in writes.values() if head in (x.step, self._parent(x.step))]
        if any(x.is_opaque or x.follows_read or x.step.has_source_version for x in together):
            return write
        return replace(
            write,
            stores_versions=True,
            event_scope="" if self._has_event_key(head) else self._definition.name,
            is_refilled=any(
                one.path in writes
                and writes[one.path].target == write.target
                and not exclusive_conditions.are_exclusive(head, one)
                for one in step_roles.after(self._top, head.path)
            ),
        )

    def _has_event_key(self, step: StepNode) -> bool:
        """Return whether a step's key contains that of the event, or the event has none."""
        config = self._definition.trigger.config
        if not config.has("record_key"):
            return True
        own = self._lineage.of_setting(self._top[0], config.expression("record_key")).source
        return any(one.source and one.source in (own, _EVENT_KEY) for one in self._key(step))

    def _remembers_deletes(self, step: StepNode) -> bool:
        """Return whether the version of a row must outlive the row."""
        return bool(step.writes.version_column) and any(
            one.writes.remembers_deletes
            and (one.connection, one.writes.targets) == (step.connection, step.writes.targets)
            for one in self._every
        )

    def _parent(self, step: StepNode) -> StepNode | None:
        """Return the deletion whose record the step's rows belong to."""
        deletions = self._deletions[step.path]
        is_pair = len(deletions) == 1 and all(
            one.writes.is_tabular and not one.record_key for one in (step, *deletions)
        )
        return deletions[0] if is_pair else None

    def _is_temporary(self, step: StepNode) -> bool:
        """Return whether a later step moves what the step has written, and so needs it."""
        return self._is_staging(step) or (
            not step.writes.consumes
            and not step.writes.key_sources
            and any(
                one.writes.consumes and one.connection == step.connection
                for one in step_roles.after(self._top, step.path)
            )
        )

    def _is_staging(self, step: StepNode) -> bool:
        """Return whether each input replaces a table that a later step may read."""
        return (
            step.writes.kind is WriteKind.REPLACE
            and step.joins_rows
            and step.component.has_fixed_target
            and bool(self._inputs(step))
            and any(
                one.connection == step.connection and not (one.writes.is_tabular or one.joins_rows)
                for one in step_roles.after(self._top, step.path)
            )
        )

    def _opacity(self, step: StepNode, sender: StepNode, parent: StepNode | None) -> Verdict:
        """Decide whether leaving out a late write could do harm, although a newer one exists."""
        if sender is not step and self._is_indivisible(sender):
            return Verdict(True, f"`{sender.path}` must be applied as a whole")
        # The rows of a record are written or left out together with their deletion.
        if parent is not None and self._is_opaque(parent):
            return Verdict(True, f"its rows replace those that `{parent.path}` deletes")
        return self._is_opaque(step)

    def _is_opaque(self, step: StepNode) -> Verdict:
        children = (x for x in self._every if step in self._deletions[x.path])
        unkeyed = (x for x in children if not (self._parent(x) or _names_records(x)))
        is_needed = any(x.writes.kind is not WriteKind.SEND for x in unkeyed)
        return first_match(
            # The newer write may be undone, and an undo would reverse one that never happened.
            (step.undo, True, "it has `undo`"),
            # Without the deletion, a statement that cannot be left out would add its rows twice.
            (is_needed, True, "a later step adds rows in place of those that it deletes"),
            # A newer total does not include the amount of the late write.
            (self._may_accumulate(step), True, "its values may depend on the stored record"),
            otherwise=(False, "a newer write replaces it"),
        )

    def _is_indivisible(self, block: StepNode) -> bool:
        """Return whether leaving out a block's outdated writes could mix two versions of a record.

        A deletion may cascade to the table of a later write, which would then add its rows twice.
        """
        writes = list(filter(step_roles.delivers, step_roles.nested(block.members)))
        rest = list(dropwhile(lambda one: one.writes.kind is not WriteKind.DELETE, writes))
        is_keyed = all(_names_records(one) or self._parent(one) for one in rest)
        return bool(block.undo) or not is_keyed or any(map(self._is_opaque, rest))

    def _may_accumulate(self, step: StepNode) -> bool:
        """Return whether the values may come from a lookup of the record itself, like a counter."""
        if self._current_read(step):
            return False
        if step.writes.kind is WriteKind.DELETE and step.writes.is_tabular:
            return False  # It takes nothing but its key from the document.
        key = _union(self._key(step))
        lookups = (self._steps[path] for path in self._lineage.of_result(step).reads - key.reads)
        return any(
            one.connection == step.connection and self._inputs(one) <= key.inputs
            for one in lookups
            if one in self._every and not step_roles.delivers(one)
        )

    def _inputs(self, step: StepNode) -> frozenset[tuple[str, ...]]:
        return self._lineage.of_result(step).inputs

    def _current_read(self, step: StepNode) -> str:
        """Return the read whose present data the step writes, if it writes nothing older."""
        used = self._lineage.of_result(step)
        for one in filter(step_roles.reads, step_roles.before(self._top, step.path)):
            if one.output.mode is OutputMode.REPLACE and one.path in used.reads:
                is_source = used.inputs <= self._inputs(one) or supplies_records(
                    self._definition, one
                )
                return one.path if is_source and _reads_current(one) else ""
        return ""

    def _key(self, step: StepNode) -> list[Origin]:
        sources = (step.record_key,) if step.record_key else step.writes.key_sources
        return [
            self._lineage.of_field(step, one)
            if isinstance(one, str)
            else self._lineage.of_setting(step, one)
            for source in sources
            for one in ([source] if isinstance(source, str) else expressions_in(source))
        ]

    def _turns(self) -> InputKey | None:
        """Return the key by which runs take turns, if only that keeps a merge in order."""
        if any(map(self._is_staging, self._every)):
            return InputKey([()], is_exact=False, is_required=True)
        merges = [one for one in self._every if _merges_unnamed(one) and self._inputs(one)]
        if not merges:
            return None
        # Runs that read the present rows of different partitions need not wait for each other.
        paths: list[tuple[str, ...]] = [()]  # No input has a key here, so all share one queue.
        if all(map(self._current_read, merges)):
            paths = _encoded(frozenset.intersection(*map(self._inputs, merges))) or paths
        return InputKey(paths, is_exact=False, is_required=True)

    def _message_key(self) -> InputKey | None:
        """Return the key by which publishers take turns, since consumers see only their order."""
        keys = [
            _union(self._lineage.of_setting(step, one) for one in expressions_in(key)).inputs
            for step in self._every
            if (key := step.writes.ordering_key)
        ]
        inputs = next(filter(None, keys), None)
        if not inputs:
            return None
        each = [self._destination(step) for step in self._every if step.writes.ordering_key]
        shared = {path for _, path in set.intersection(*each)}
        return InputKey(
            _encoded(inputs | shared),
            is_exact=False,
            is_required=True,
            destination=_encoded(shared),
        )

    def _copied_message_key(self) -> tuple[tuple[str, ...], ...]:
        """Return the fields of the input that every message's key copies, if all do so alike."""
        keys = {
            tuple(self._lineage.of_setting(step, one) for one in expressions_in(key))
            for step in self._every
            if (key := step.writes.ordering_key)
        }
        parts = {tuple(x.source if not x.is_converted else None for x in key) for key in keys}
        sources = parts.pop() if len(parts) == 1 else ()
        return tuple(_encoded(filter(None, sources))) if all(sources) else ()

    def _has_unclear_age(self, write: OrderedWrite) -> bool:
        """Return whether only a step's own code could mix the input into the rows of a read."""
        if write.follows_read or not self._definition.trigger.capabilities.only_starts:
            return False
        earlier = step_roles.before(self._top, write.step.path)
        since_read = list(dropwhile(lambda one: not _reads_current(one), earlier))
        return any(
            one.capabilities.reads_context or not one.names_its_inputs or _is_free(one)
            for one in since_read[1:]
        )

    def _destination(self, step: StepNode) -> set[tuple[int, tuple[str, ...]]]:
        """Return the input fields that the step copies into its destination, by position."""
        fields = set()
        for position, template in enumerate(step.writes.ordered_within):
            parts = [self._lineage.of_setting(step, one) for one in expressions_in(template)]
            # A computation could give one destination for different inputs.
            if len(parts) == 1 and parts[0].source and not parts[0].is_converted:
                fields.add((position, parts[0].source))
        return fields

    def _input_key(self, writes: list[OrderedWrite]) -> InputKey | None:
        keys = [self._key(self._parent(one.step) or one.step) for one in writes]
        # A late write that cannot be left out relies on the queue, so its key comes first.
        strict = [
            key
            for key, one in zip(keys, writes, strict=True)
            if one.is_opaque or one.step.writes.is_partial or not one.can_skip
            if _union(key).inputs
            if not any(step_roles.delivers(self._steps[path]) for path in _union(key).reads)
        ]
        # A process that waits may be waiting for the record's next input, as a debounce does.
        if not strict and any(one.spec.waits and not one.is_block for one in self._every):
            return None
        copies = [
            {one.source for one in key if one.source and not one.is_converted} for key in keys
        ]
        if shared := set.intersection(*copies) if copies else None:
            # Two steps could still reach one record through different columns or paths.
            shapes = {
                (x.target, x.parent_key or x.key, *(y.source for y in key))
                for x, key in zip(writes, keys, strict=True)
            }
            is_exact = len(shapes) == len({one.target for one in writes})
            return InputKey(_encoded(shared), is_exact, bool(strict))
        inputs = next(filter(None, (_union(key).inputs for key in strict or keys)), None)
        return (
            InputKey(_encoded(inputs), is_exact=False, is_required=bool(strict)) if inputs else None
        )


def _reads_current(step: StepNode) -> bool:
    """Return whether a step replaces its documents with a source's present data."""
    is_read = step_roles.reads(step) and step.output.mode is OutputMode.REPLACE
    is_current = step.spec.reads_current or not any(expressions_in(step.config))
    return is_read and is_current and step.effect is Effect.PURE


def _is_free(step: StepNode) -> bool:
    return step.kind == "step" and not step.paths and step.data_flow.records is Records.UNKNOWN


def _union(each: Iterable[Origin]) -> Origin:
    return origins.computed(map(origins.Value, each)).origin


def _folded(names: Iterable[str]) -> frozenset[str]:
    return frozenset(map(str.casefold, names))


def _encoded(paths: Iterable[tuple[str, ...]]) -> list[tuple[str, ...]]:
    """Return the paths within an encoded document."""
    return sorted(
        ("properties", *one[1:]) if one[:1] == (origins.PROPERTIES,) else ("value", *one)
        for one in paths
    )

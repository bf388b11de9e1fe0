"""Find the steps whose result a release has changed, where no rule suits the jobs of both.

A file ends a note by stating the setting, with either value, or through `accept_warnings`.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Final, NamedTuple

from molecule.config import Limits
from molecule.definition.analysis import step_roles
from molecule.definition.analysis.record_safety import (
    ordered_reads,
    own_source,
    resent_requests,
    turns,
)
from molecule.definition.process import accepted_warnings
from molecule.definition.process.checks import paged_sources
from molecule.definition.process.language_versions import declared_version
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.resources.build_results import ChangedStep, Connection
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.warning_codes import CHANGED_BEHAVIOR, WarningCode

RULES: Final = {"0.7.0": 11, "0.8.0": 12}
"""The rules version of each release that has a change."""
SQL_SERVER: Final = "sqlserver:"
"""The start of the URLs of SQL Server."""
_WITHOUT_OWN_COMMITS: Final = ("postgres", "sqlite")
"""The URL schemes on which 0.6.0 ran no procedure that ends its transaction."""


class _Process(NamedTuple):
    definition: ProcessDefinition
    steps: list[StepNode]
    connections: Mapping[str, Connection]
    limits: Limits


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """A behavior that differs between two releases."""

    release: str
    what: str
    choice: str
    """The settings for the earlier behavior and for the present one."""
    find: Callable[[_Process], Iterator[StepNode | None]]
    """Yields the affected steps, or None for the trigger."""
    setting: str = ""
    """The field by which a step makes the choice."""
    code: str = ""
    """The lint warning about the same step. Accepting it also makes the choice."""
    is_rare: bool = False
    """Whether so few processes are affected that a new one gets the note too."""


def _has_own_order(definition: ProcessDefinition) -> bool:
    return bool(definition.options.overlap) or definition.options.concurrency_by is not None


def _waits(process: _Process) -> list[StepNode]:
    return [one for one in process.steps if one.spec.waits and not one.is_block]


def _turns_across_waits(process: _Process) -> turns.Turns | None:
    """Return how the runs take turns, unless every wait lets the next one start."""
    definition = process.definition
    if not _waits(process) or _has_own_order(definition):
        return None
    decided = turns.decide(definition, own_source.find(definition))
    return decided if decided.takes_turns and not decided.passes_waiting_run else None


def _waits_that_keep_the_turn(process: _Process) -> Iterator[StepNode]:
    if decided := _turns_across_waits(process):
        waits = _waits(process)
        if decided.passes_open_questions:
            waits = [one for one in waits if not one.capabilities.asks_once_per]
        yield from waits[:1]


def _writes_that_ignore_concurrency(process: _Process) -> Iterator[StepNode]:
    definition, options = process.definition, process.definition.options
    if options.concurrency_by is not None and not options.overlap and definition.progress.receivers:
        decided = turns.decide(definition, own_source.find(definition))
        if decided.reason is turns.Reason.SAME_CHANGES:
            yield from (one for one in process.steps if one.path == decided.step)


def _delaying_waits(process: _Process) -> Iterator[StepNode]:
    definition, order = process.definition, process.definition.write_order
    if _has_own_order(definition) or _turns_across_waits(process):
        return
    for wait in _waits(process):
        later = (
            x for top in step_roles.after(definition.steps, wait.path) for x in top.all_steps()
        )
        if wait.path not in order.scheduling_waits and any(x.path in order.writes for x in later):
            yield wait


def _scheduling_waits(process: _Process) -> Iterator[StepNode]:
    if not _has_own_order(process.definition):
        scheduling = process.definition.write_order.scheduling_waits
        yield from (one for one in process.steps if one.path in scheduling)


def _listener_with_long_keys(process: _Process) -> Iterator[None]:
    trigger = process.definition.trigger
    has_key = trigger.listening is not None and trigger.config.has("dedup")
    if has_key and resent_requests.key_kept_ms(process.definition, process.limits):
        yield None


def _undeclared_statements(process: _Process) -> Iterator[StepNode]:
    undeclared = process.definition.progress.undeclared.values()
    return (one for one in process.steps if any(one.path in paths for paths in undeclared))


def _reversed_requests(process: _Process) -> Iterator[StepNode]:
    keys = process.definition.progress.inherited
    return (one for one in process.steps if one.path in keys and keys[one.path].reversed_by)


def _gets_on_lists(process: _Process) -> Iterator[StepNode]:
    definition = process.definition
    for step in filter(ordered_reads.is_read_by_default, process.steps):
        earlier = step_roles.before(definition.steps, step.path)
        has_list = definition.trigger.connection or any(map(step_roles.may_split, earlier))
        if has_list and ordered_reads.fields_sent(step):
            yield step


def _concurrent_gets(process: _Process) -> Iterator[StepNode]:
    """Yield those that no write follows, since the request itself may be the process's purpose."""
    for step in _gets_on_lists(process):
        later = step_roles.after(process.definition.steps, step.path)
        is_used = any(step_roles.delivers(one) or one.capabilities.responds for one in later)
        if step.capabilities.reads_independently and not is_used:
            yield step


def _ordered_gets(process: _Process) -> Iterator[StepNode]:
    return filter(ordered_reads.may_set_values, _gets_on_lists(process))


def _procedures_that_may_commit(process: _Process) -> Iterator[StepNode]:
    for step in process.steps:
        if step.type == "sql.call":
            known = process.connections.get(step.connection or "")
            if not (known and known.config.text("url").startswith(_WITHOUT_OWN_COMMITS)):
                yield step


def _procedures_with_a_status(process: _Process) -> Iterator[StepNode]:
    for step in process.steps:
        known = process.connections.get(step.connection or "")
        if step.type == "sql.call" and known and known.config.text("url").startswith(SQL_SERVER):
            yield step


def _lists_before_deletions(process: _Process) -> Iterator[StepNode]:
    reads = paged_sources.with_deletions(process.definition, in_files=True)
    return (read for read, _ in reads if "more" in read.config)


def replacements(definition: ProcessDefinition) -> Iterator[StepNode]:
    """Yield the steps whose default `table_rules` depends on when the cluster first got them."""
    for step in definition.declared_steps():
        if step.type == "sql.replace" and not step.config.has("table_rules"):
            yield step


def _replacements_with_parts(process: _Process) -> Iterator[StepNode]:
    risks = process.definition.partial_writes
    refusing = (one for one in process.steps if one.path in risks and risks[one.path].refusal)
    return (one for one in refusing if "if_incomplete" in one.config)


DEFAULTS_OF_0_5: Final = "defaults_of_0_5"
"""Not a change, but earlier behavior that the cluster keeps although the files do not show it."""
CASCADES: Final = "cascades"
CHANGES: Final = {
    "turns": Change(
        release="0.7.0",
        what="a run that waits holds up the later runs, which read the same source",
        choice="Set `options.overlap` to `allow` to let them overlap again, or to `queue`.",
        find=_waits_that_keep_the_turn,
        is_rare=True,
    ),
    "turns_after_diff": Change(
        release="0.7.0",
        what="runs that add the changes of `diff` take turns, whatever `concurrency` allows",
        choice="Replace that option with `overlap: allow` to let them overlap again, or add "
        "`overlap: queue`.",
        find=_writes_that_ignore_concurrency,
        is_rare=True,
    ),
    "delayed_writes": Change(
        release="0.7.0",
        what="a write after a wait is left out if a newer input has written its record meanwhile",
        choice="Set `options.overlap: allow` to always write it.",
        find=_delaying_waits,
    ),
    "resent_requests": Change(
        release="0.7.0",
        what="a listener drops a request with a known `dedup` key for 30 days, not for one hour",
        choice="Set `options.dedup_window` to `1h` if equal requests may repeat, or to `30d`.",
        find=_listener_with_long_keys,
    ),
    "undeclared_statements": Change(
        release="0.7.0",
        what="if a statement precedes `dedup`, the rows of a failed run wait for a repair",
        choice="Set `write_kind` to `clear` if it empties their table, so that the next run "
        "delivers them again, or to `append`.",
        find=_undeclared_statements,
        setting="write_kind",
        code=WarningCode.UNDECLARED_DELETE,
        is_rare=True,
    ),
    "reversed_requests": Change(
        release="0.7.0",
        what="a record whose request a `catch` may have taken back is not sent again",
        choice="Use `undo` or `protect: none` to send it again, or `once_per`.",
        find=_reversed_requests,
        code=WarningCode.REVERSED_REQUEST,
        is_rare=True,
    ),
    "concurrent_gets": Change(
        release="0.7.0",
        what="the GET requests of a list may be sent concurrently",
        choice="Set `effect` to `idempotent` if they change something, or to `pure`.",
        find=_concurrent_gets,
    ),
    "procedures": Change(
        release="0.7.0",
        what="a procedure that ends its transaction and raises an error is in doubt, not failed",
        choice="Set `atomic` to `true` if it undoes its work before it raises, or to `false`.",
        find=_procedures_that_may_commit,
        setting="atomic",
    ),
    CASCADES: Change(
        release="0.7.0",
        what="`sql.replace` fails rather than cascade to a table that no later step fills",
        choice="Set `table_rules` to `cascade` if another writer refills it, or to `check`.",
        find=lambda process: replacements(process.definition),
    ),
    "partial_replacements": Change(
        release="0.7.0",
        what="a replacement fails if it gets only a part of a poll, a file or a transaction",
        choice="Set `if_incomplete` to `replace` if the last part should win, or to `fail`.",
        find=_replacements_with_parts,
        setting="if_incomplete",
    ),
    "scheduled_writes": Change(
        release="0.8.0",
        what="a write that its data schedules counts from its due time, so a newer input with an "
        "earlier time does not withdraw it",
        choice="Set `options.concurrency.by` and `overlap: replace` to withdraw it.",
        find=_scheduling_waits,
    ),
    "ordered_gets": Change(
        release="0.8.0",
        what="GET requests that could set a value are sent one at a time, which is slower",
        choice="Set `effect` to `pure` if they only read, or to `idempotent`.",
        find=_ordered_gets,
    ),
    "lists_before_deletions": Change(
        release="0.8.0",
        what="a list that leads to deletions fails if its last page says that more items follow",
        choice="Set `more` to the field that says so. If the API is wrong, set `more: false` and "
        "`total: false`.",
        find=_lists_before_deletions,
        setting="more",
    ),
    "rolled_back_procedures": Change(
        release="0.8.0",
        what="a procedure that rolls back and returns a status other than 0 does not complete",
        choice="Set `return_status` to `output` if it does so on purpose, or to `fail`.",
        find=_procedures_with_a_status,
        setting="return_status",
    ),
}


def find(
    definition: ProcessDefinition,
    root_of: Callable[[str], YamlNode | None],
    connections: Mapping[str, Connection],
    limits: Limits,
) -> Iterator[ChangedStep]:
    """Yield the changes about which a process's files, given by `root_of`, have made no choice."""
    process = _Process(definition, list(definition.declared_steps()), connections, limits)
    for name, change in CHANGES.items():
        for step in change.find(process):
            place = (step or definition.trigger).place
            if (root := root_of(place.file)) is None:
                continue
            codes = accepted_warnings.codes_at(root, place.line, place.column)
            if change.setting in _fields_at(root, place.line, place.column):
                continue
            is_noted = change.is_rare or declared_version(root) == 1
            if codes.isdisjoint((CHANGED_BEHAVIOR, change.code)):
                yield ChangedStep(name, step.path if step else "", is_noted)
            elif name == CASCADES:  # Accepting it cannot make two clusters behave alike.
                yield ChangedStep(name, step.path if step else "", is_always_noted=False)
    unusual = {
        one.file for one in definition.omitted_settings if one.value != one.default.version_1
    }
    if any(declared_version(root) == 1 for root in filter(None, map(root_of, unusual))):
        yield ChangedStep(DEFAULTS_OF_0_5, "", is_always_noted=True)


def _fields_at(node: YamlNode, line: int, column: int) -> set[str]:
    """Return the fields that are written in the step at a position."""
    maps = (one for one in accepted_warnings.enclosing(node, line, column) if "id" in one.items)
    return {name for one in maps if (one.line, one.column) == (line, column) for name in one.items}

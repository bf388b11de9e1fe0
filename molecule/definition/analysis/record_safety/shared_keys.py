"""Find the writes that an `effect_key` would leave out, because their target has seen the key.

A target remembers only the key, and neither the step that has sent it nor the values. Equal keys
may be meant, as for a webhook and a poll that book the same invoices, so only the author can tell.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from molecule.definition.analysis import rereads
from molecule.definition.analysis.record_safety import key_advice
from molecule.definition.process import accepted_warnings
from molecule.definition.process.accepted_warnings import Question
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.expression.expression import Expression
from molecule.expression.template import Template
from molecule.expression.tokenizer import tokenize
from molecule.model.effect import Effect, WriteKind
from molecule.model.errors import Finding

_CODE: Final = WarningCode.SHARED_EFFECT_KEY


class KeyUse(NamedTuple):
    """A step that does not accept a shared `effect_key`. It is stored as a JSON list."""

    keys: str
    """Equal for the steps whose keys may be equal in one target."""
    step: str
    place: tuple[str, int, int]
    advice: str


def find(definition: ProcessDefinition) -> Iterator[tuple[StepNode, StepNode]]:
    """Yield each step whose keys an earlier one of its process may use, with that step.

    Exclusive paths count too, because a later run can take a record along the other path.
    """
    first_users: dict[str, StepNode] = {}
    for step, keys in _keyed(definition):
        first = first_users.setdefault(keys, step)
        # A process that is called twice has one step in two places.
        if first.place != step.place:
            yield step, first


def within(definition: ProcessDefinition) -> Iterator[Finding]:
    """Yield an error for each step that may share its keys with an earlier step or change."""
    for step, first in find(definition):
        advice = key_advice.for_shared_key(definition, step)
        yield from _question(repr(first.path), advice).about(definition, step)
    for step in filter(drops_changes, definition.all_steps()):
        what = (
            "it overwrites values, but only once for each `effect_key`, so later changes are lost"
        )
        fix = "remove `effect_key`"
        fix += " and set `write_kind: overwrite`" * (step.writes.kind is WriteKind.UNKNOWN)
        intent = "each change has a key of its own, or only the first one may be written"
        yield from Question(WarningCode.DROPPED_CHANGE, what, fix, intent).about(definition, step)


def of_process(definition: ProcessDefinition) -> list[KeyUse]:
    """Return the uses of keys in a process. A called process is part of its callers."""
    if definition.trigger.capabilities.is_called:
        return []
    return [
        KeyUse(
            keys,
            step.path,
            (step.place.file, step.place.line, step.place.column),
            key_advice.for_shared_key(definition, step),
        )
        for step, keys in _keyed(definition)
        if not accepted_warnings.accepts(definition, step, _CODE)
    ]


def between(uses: Mapping[str, Sequence[KeyUse]], new: Collection[str]) -> Iterator[Finding]:
    """Yield an error for each step of a `new` process whose keys another process may use."""
    users: dict[str, list[tuple[str, KeyUse]]] = defaultdict(list)
    for process, own in uses.items():
        for use in own:
            users[use.keys].append((process, use))
    for process in new:
        for use in uses[process]:
            for name, other in users[use.keys]:
                # Two processes that call a third one run the same step.
                if name != process and tuple(other.place) != tuple(use.place):
                    rival = f"the step {other.step!r} of the process {name}"
                    yield _question(rival, use.advice).at(use.place, use.step)
                    break


def is_remembered(step: StepNode) -> bool:
    """Return whether a step has an `effect_key` for which its target writes only once."""
    if step.effect_key is None or step.connection is None or step.effect is not Effect.IDEMPOTENT:
        return False
    is_honoured = step.is_over_http and rereads.relies_on_keys(step)
    return step.relies_on_effect_key or step.appends_list or is_honoured


def drops_changes(step: StepNode) -> bool:
    """Return whether a step only overwrites rows, but skips a document with a known key."""
    if not is_remembered(step) or step.appends_list or step.is_over_http:
        return False
    members = (one for member in step.members for one in member.all_steps())
    writes = [one for one in members if one.effect is not Effect.PURE and not one.is_block]
    return _overwrites(step) or (bool(writes) and all(map(_overwrites, writes)))


def _overwrites(step: StepNode) -> bool:
    kind = step.writes.kind
    return kind is WriteKind.OVERWRITE or (kind is WriteKind.UNKNOWN and step.writes.sets_values)


def _question(rival: str, advice: str) -> Question:
    what = (
        f"its `effect_key` can equal that of {rival}, and the step that uses a key second writes "
        "nothing, even in a later run"
    )
    return Question(_CODE, what, advice, "only one of them may write, or their databases differ")


def _keyed(definition: ProcessDefinition) -> Iterator[tuple[StepNode, str]]:
    for step in definition.all_steps():
        if step.effect_key is not None and (
            is_remembered(step) or step.capabilities.starts_process
        ):
            yield step, f"{_target(step)}\n{_fixed_text(step.effect_key)}"


def _target(step: StepNode) -> str:
    """Name what remembers a step's keys. Any two connections may lead to the same database."""
    if step.capabilities.starts_process:
        return f"process {_fixed_name(step, 'process')}"
    if step.appends_list:
        return f"table {_fixed_name(step, 'table')}"
    return "database" if "exactly_once" in step.config else f"connection {step.connection}"


def _fixed_name(step: StepNode, setting: str) -> str:
    """Return the name in a setting, or "" if it is computed."""
    value = step.config.anything(setting) if setting in step.config else None
    name = value.shape if isinstance(value, Template) else value
    return name if isinstance(name, str) else ""


def _fixed_text(key: Expression) -> str:
    """Return the strings in a key. Two fields with different names may hold the same value."""
    strings = (token.text for token in tokenize(key.source) if token.kind == "text")
    return "".join(text[1:-1] for text in strings if not text.startswith("`"))

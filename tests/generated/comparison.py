"""Run a case at every batch size, with and without crashes, and compare it with the model."""

import copy
import json
import random
import traceback
from dataclasses import dataclass, replace

from molecule.model.codec import payload
from tests.fakes.batched_execution import BATCH_SIZES
from tests.fakes.executions import a_process
from tests.generated import accounting
from tests.generated.cases import TIMES, TYPES, registry
from tests.generated.reference.errors import Outcome
from tests.generated.reference.ordering import all_steps
from tests.generated.reference.steps import NAMES, PER_LIST, WRITES
from tests.generated.runs import History, NotResumable, play, uses_cluster

TABLES = {"names": "k,name\n" + "".join(f"{key},{name}\n" for key, name in NAMES.items())}
_ORDER_MATTERS = {*PER_LIST, "variable.set", "cache.add", "cache.clear", "repeat"}
ONCE = ("target.tell", "target.insert")


class InvalidCase(Exception):
    """The process does not pass validation."""


@dataclass(frozen=True)
class Difference:
    """The first aspect in which a run differs from what it should be."""

    aspect: str
    run: str
    expected: object
    actual: object

    def __str__(self):
        return f"{self.aspect}, {self.run}\n  expected: {self.expected}\n  actual:   {self.actual}"


def sources(case):
    """Return the YAML of a case's process without its head, and that of those it calls."""
    steps, called = copy.deepcopy(case.process), {}
    for step in reversed(list(all_steps(steps))):
        if step["type"] == "call":
            step["process"] = step["id"]
            called[step["id"]] = "trigger: {type: called}\n" + _as_yaml(step.pop("steps"))
    options = "options: {track: {row: id}}\n" if random.Random(case.seed).random() < 0.5 else ""
    return options + _as_yaml(steps), called


def build(case):
    """Return the runnable process of a case. Raises `InvalidCase`."""
    text, called = sources(case)
    try:
        return a_process(text, registry=registry(), called=called, tables=TABLES)
    except AssertionError as error:
        raise InvalidCase(str(error)) from None


def _as_yaml(steps):
    text = f"steps: {json.dumps(steps)}\n"
    return text + ("variables: {total: {initial: 0}}\n" if "$variables" in text else "")


def _text(value):
    """Return a form in which equal values have equal types, whatever the order of their fields."""
    return json.dumps(value, sort_keys=True, ensure_ascii=False, default=repr)


def _by_step(lists, unordered):
    return {
        step: ", ".join((sorted if step in unordered else list)(map(_text, values)))
        for step, values in sorted(lists.items())
    }


def _aspects(outcome, unordered):
    return {
        "state": outcome.state,
        "dead letters": _by_step(outcome.dead_letters, outcome.dead_letters),
        "targets": _by_step(outcome.targets, outcome.targets),
        "result": ", ".join(sorted(map(_text, outcome.result))),
        "order of writes": _by_step(outcome.targets, unordered),
        "order of the result": _text(outcome.result),
    }


def _observe(run, repeatable, unordered):
    """Return the aspects that the model predicts, and those that all runs must share."""
    finish = run.finishes[-1]
    outcome, seen = Outcome(finish.state.value), set()
    result = finish.documents if outcome.state == "COMPLETED" else ()
    outcome.result = [document.value for document in result]
    for key, body in run.target.received:
        step = key.split("/")[-2]
        if (key, body) not in seen or step not in repeatable:
            outcome.targets.setdefault(step, []).append(payload.decode_value(body))
        seen.add((key, body))
    for letter in run.letters:
        step = letter.stood_at.rpartition("/")[2]
        outcome.dead_letters.setdefault(step, []).append(letter.document.value)
    rejected = [letter.document for letter in run.letters]
    return _aspects(outcome, unordered) | {
        "document ids": {document.id: _text(document.value) for document in result},
        "property names": {document.id: sorted(document.properties) for document in result},
        "lost types": [lost for one in (*result, *rejected) for lost in _lost_types(one)],
        "effect keys": sorted(seen),
        "dead letter ids": sorted(
            (one.stood_at, one.document.id, one.failure.step, one.failure.code)
            for one in run.letters
        ),
        "caught errors": finish.caught_errors,
    }


def _lost_types(document):
    """Return the fields that hold one of the source's times, but not its declared type."""
    fields, types = document.fields or {}, document.types
    return [n for n, value in fields.items() if value in TIMES and types.get(n) != TYPES["at"]]


def _unguarded_writes(steps):
    """Yield the writes whose failure fails the execution at once."""
    for step in steps:
        if step.on_error == "fail" and step.type != "try":
            if step.type in WRITES:
                yield step.id
            for path in step.paths.values():
                yield from _unguarded_writes(path)


def _disturbed(history, run, steps, model, chance):
    """Return a history that must end like this undisturbed run."""
    writes = list(_unguarded_writes(run.process.definition.steps))
    if writes and model and not uses_cluster(run.process) and chance.random() < 0.25:
        return replace(history, outage=(chance.choice(writes), chance.randrange(3)))
    if any(step["type"] in ONCE and "output" in step for step in steps):
        return history  # A crash would lose the reply.
    crashes = tuple(sorted(int(chance.random() * run.points) + 1 for _ in range(3)))
    # Other documents overtake one that is in doubt, which matters to some steps and failures.
    may_overtake = model and not model.has_raised and not uses_cluster(run.process)
    may_overtake = may_overtake and not any(step["type"] in _ORDER_MATTERS for step in steps)
    return replace(history, crashes=crashes, resolves_late=bool(may_overtake))


def check(case):
    """Return the first difference, or None. Raises `InvalidCase` or `Unspecified`."""
    steps, model = list(all_steps(case.steps)), case.expected() if case.is_modelled else None
    concurrent = [step for step in steps if step["type"] == "foreach" and "concurrency" in step]
    unordered = {step["id"] for step in all_steps(concurrent)}
    expected, process = _aspects(model, unordered) if model else {}, build(case)
    expected["lost types"] = expected["accounting mistakes"] = []
    idempotent = {one.id for one in process.definition.all_steps() if one.type not in ONCE}
    chance = random.Random(case.seed)
    chosen = History(chance.choice(BATCH_SIZES), checkpoints_often=chance.random() < 0.5)
    histories = [chosen if size == chosen.size else History(size) for size in BATCH_SIZES]
    while histories:
        history = histories.pop()
        try:
            run = play(process, case, history)
        except NotResumable:
            continue
        except Exception as error:  # noqa: BLE001 - reported as a difference, and shrunk
            return Difference(type(error).__name__, history, "no error", traceback.format_exc(-4))
        repeatable = idempotent if history.crashes or not model else ()
        counted = accounting.aspects(case, run, is_resumed=bool(history.outage))
        for aspect, value in (_observe(run, repeatable, unordered) | counted).items():
            is_free = history.resolves_late and aspect.startswith("order")
            if not is_free and expected.setdefault(aspect, value) != value:
                failure = run.finishes[-1].failure
                cause = f" ({failure.step}: {failure.message})" if failure else ""
                return Difference(aspect, f"{history}{cause}", expected[aspect], value)
        if (
            history is chosen
            and (other := _disturbed(history, run, steps, model, chance)) != chosen
        ):
            histories.insert(0, other)
    return None

"""Run a case at every batch size, with and without crashes, and compare it with the model."""

import copy
import json
import random
import traceback
from dataclasses import dataclass

from molecule.config import Limits
from molecule.engine.protocol.events import RequestPerformed
from molecule.model.encoding import payload
from tests.fakes.batched_execution import BATCH_SIZES, BatchedExecution
from tests.fakes.executions import a_process, documents
from tests.fakes.keyed_execution import KeyedExecution
from tests.fakes.target import Target
from tests.generated.cases import registry
from tests.generated.reference.errors import Outcome
from tests.generated.reference.ordering import all_steps
from tests.generated.reference.steps import NAMES
from tests.unit.cluster.builders import Replica

_TABLES = {"names": "k,name\n" + "".join(f"{key},{name}\n" for key, name in NAMES.items())}
_LIMITS = (Limits(), Limits(work_per_checkpoint_ms_max=0, effects_per_checkpoint_max=2))
_ONCE = ("target.tell", "target.insert")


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


class _Run(BatchedExecution):
    """An execution whose in-doubt effects are resolved truthfully after each crash."""

    def __init__(self, *arguments, crashes, **options):
        super().__init__(*arguments, **options)
        self.points, self._crashes, self._performed = 0, crashes, set()
        self.crash = self._is_crash_point

    def _is_crash_point(self, *_):
        self.points += 1
        return self.points in self._crashes

    def _started(self):
        for key in self.kept.intents:
            self.answer(key, "done" if key in self._performed else "not_done")
        return super()._started()

    def _perform(self, item, at_ms):
        event = super()._perform(item, at_ms)
        if isinstance(event, RequestPerformed):
            self._performed.add(item.effect_key)
        return event


class _KeyedRun(_Run, KeyedExecution):
    def __init__(self, *arguments, **options):
        super().__init__(Replica(), "e1", *arguments, **options)


def build(case):
    """Return the runnable process of a case. Raises `InvalidCase`."""
    steps, called = copy.deepcopy(case.process), {}
    for step in reversed(list(all_steps(steps))):
        if step["type"] == "call":
            step["process"] = step["id"]
            called[step["id"]] = "trigger: {type: called}\n" + _as_yaml(step.pop("steps"))
    try:
        return a_process(_as_yaml(steps), registry=registry(), called=called, tables=_TABLES)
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
        "targets": _by_step(outcome.targets, unordered),
        "result": _text(outcome.result),
    }


def _observe(run, steps, unordered):
    """Run an execution, and return the aspects of the model and those that runs must share."""
    finish = run.run(attempts_max=2_000)
    outcome, seen = Outcome(finish.state.value), set()
    result = finish.documents if outcome.state == "COMPLETED" else ()
    outcome.result = [document.value for document in result]
    for key, body in run.target.received:
        step = key.split("/")[-2]
        # After a crash, an idempotent request may arrive again with the same key and body.
        if (key, body) not in seen or steps[step]["type"] in _ONCE or run.attempts == 1:
            outcome.targets.setdefault(step, []).append(payload.decode_value(body))
        seen.add((key, body))
    for letter in run.letters:
        step = letter.stood_at.rpartition("/")[2]
        outcome.dead_letters.setdefault(step, []).append(letter.document.value)
    return _aspects(outcome, unordered) | {
        "document ids": [document.id for document in result],
        "property names": [sorted(document.properties) for document in result],
        "effect keys": sorted(seen),
        "dead letter ids": sorted(
            (one.stood_at, one.document.id, one.failure.step, one.failure.code)
            for one in run.letters
        ),
        "caught errors": finish.caught_errors,
    }


def check(case):
    """Return the first difference, or None. Raises `InvalidCase` or `Unspecified`."""
    steps = {step["id"]: step for step in all_steps(case.steps)}
    unordered = {one["id"] for one in all_steps(s for s in steps.values() if "concurrency" in s)}
    expected, process = _aspects(case.expected(), unordered), build(case)
    kind = _KeyedRun if any(step["type"] == "dedup" for step in steps.values()) else _Run
    chance = random.Random(case.seed)
    # The reply to a `once` request is lost in a crash, so the outcome would differ.
    may_crash = not any(step["type"] in _ONCE and "output" in step for step in steps.values())
    crashing_size, limits = chance.choice(BATCH_SIZES), chance.choice(_LIMITS)
    plans = [(size, ()) for size in reversed(BATCH_SIZES)]
    while plans:
        size, crashes = plans.pop(0)
        name = f"batch size {size}" + (f", crashes at {crashes}" if crashes else "")
        rows = copy.deepcopy(case.rows)
        run = kind(
            process,
            documents({}) if case.is_read else documents(*rows),
            target=Target(rows=rows),
            batch_rows=size,
            seed=case.seed,
            crashes=crashes,
            limits=limits if size == crashing_size else _LIMITS[0],
        )
        try:
            actual = _observe(run, steps, unordered)
        except Exception as error:  # noqa: BLE001 - reported as a difference, and shrunk
            return Difference(type(error).__name__, name, "no error", traceback.format_exc(-4))
        for aspect, value in actual.items():
            if expected.setdefault(aspect, value) != value:
                failure = run.finishes[-1].failure
                name += f" ({failure.step}: {failure.message})" if failure else ""
                return Difference(aspect, name, expected[aspect], value)
        if may_crash and size == crashing_size and not crashes:
            plans.append((size, sorted(int(chance.random() * run.points) + 1 for _ in range(3))))
    return None

"""Inferred shapes describe what expressions and steps really output."""

import random
from contextlib import suppress
from dataclasses import replace

import pytest

from molecule.boomi import export_reader
from molecule.boomi.repository import translate
from molecule.config import Limits
from molecule.definition import package
from molecule.definition.process.model import Output, OutputMode
from molecule.definition.process.parser import parse_process
from molecule.definition.shapes import expressions, flow
from molecule.expression.errors import ExpressionError
from molecule.expression.expression import NOTHING, compile_one
from molecule.expression.names import Names
from molecule.model.errors import StepError
from molecule.sdk.testing.contract import make_step
from tests.components.builders import REGISTRY
from tests.fakes.executions import a_process, a_table
from tests.fakes.shape_observer import ShapeObserver, contradictions, shape_of
from tests.generated import cases, comparison, runs
from tests.tidy.source import ROOT, tracked
from tests.tidy.test_examples import processes_in

EXPRESSIONS, PROCESSES = 400, 80
LINES = [{"n": 1, "s": "a", "l": [{"n": 3}, {"n": 4}]}, {"n": 2, "s": "b", "l": [{"n": 5}]}]
ORDERS = [{"n": 7, "s": "x", "o": LINES[0], "l": LINES[:count]} for count in range(3)]
FORMS = [
    *["X.X"] * 6, "X[0]", "X[-1]", "X[n > 1]", "X[]", "(X)", "[X, X]", "X.{'n': X}", "{'s': X}",
    "X{'n': X}", "X^(>n)", "(X ? X : X)", "(X ?? X)", "(X + X)", "(X & X)", "X#$i", "$list(X)",
    "($v := X; $v.X)", "$map(X, function($v) { $v.X })", "$append(X, X)", "$reverse(X)",
    "(X ~> $count)", "$distinct(X)", "$filter(X, function($v) { $v.n = 1 })", "X.$string(X)",
]  # fmt: skip


def expression(draw, depth):
    if not depth or draw.random() < 0.3:
        return draw.choice(["l", "l", "l", "o", "n", "s", "$", "$$"])
    first, *rest = draw.choice(FORMS).split("X")
    return first + "".join(expression(draw, depth - 1) + part for part in rest)


def test_random_expressions_give_their_inferred_shape():
    draw, shape, wrong, compared = random.Random(1), shape_of(*ORDERS), [], 0
    for source in (expression(draw, 2) for _ in range(EXPRESSIONS)):
        with suppress(ExpressionError, StepError):
            compiled = compile_one(source, REGISTRY.expressions)
            result = expressions.infer(source, shape, {})
            for value in (compiled.of(order, {}, Names()) for order in ORDERS):
                if value is not NOTHING:
                    compared += 1
                    wrong += ((source, one) for one in contradictions(result, value))
    assert not wrong, sorted(dict(wrong).items(), key=lambda one: len(one[0]))[:40]
    assert compared > EXPRESSIONS


def test_the_example_of_each_step_gives_its_inferred_shape():
    definition = a_process("steps: [{id: a, type: stop}]").definition
    for component in REGISTRY.steps.values():
        example = component.spec.example
        step = make_step(example.config, REGISTRY, example.processes)
        tables = {name: a_table(name, text) for name, text in example.tables.items()}
        alone = replace(
            definition,
            steps=(replace(step, output=Output(OutputMode.REPLACE)),),
            file=step.place.file,
        )
        shapes = flow.follow(alone, tables, shape_of(*example.given))
        assert step.path in shapes.outputs
        # The example of `cache.add` indexes a field that its document lacks.
        assert len(shapes.problems) == (component.type == "cache.add"), component.type
        # The contract test shows that a step gives these values. An operation's are requests.
        for path, value in example.gives if component.kind == "step" else ():
            assert path or not list(contradictions(shapes.result, value)), component.type


@pytest.mark.slow
def test_generated_processes_give_their_inferred_shapes(monkeypatch):
    draw = cases.Draw(0)
    draw.start(())
    usual = [draw.row(number) for number in range(20)]
    observer = ShapeObserver(monkeypatch, lambda _: shape_of(*usual, *case.rows))
    for seed in range(PROCESSES):
        case = cases.generate(seed, is_modelled=False)
        case = replace(case, is_read=False, rows=case.rows[:8] or usual[:1])
        with suppress(comparison.InvalidCase):
            runs.play(comparison.build(case), case, runs.History(1000))
        assert observer.contradictions == [], seed
    assert observer.compared > 10 * PROCESSES
    # Random steps do read fields that an earlier step has removed, but make no other mistake.
    assert all("has no field" in problem.what for problem in observer.problems)


def repositories():
    paths = tracked()
    for folder in sorted(
        {
            one.partition("processes/")[0]
            for one in paths
            if "/processes/" in one and one.endswith(".yaml")
        }
    ):
        yield {
            one.removeprefix(folder): (ROOT / one).read_bytes()
            for one in paths
            if one.startswith(folder)
        }
    export = export_reader.read_export(ROOT / "docs/patterns/boomi-migration/export")
    yield {path: text.encode() for path, text in translate(*export).files.items()}


@pytest.mark.slow
def test_no_shipped_or_documented_process_has_a_finding():
    flows = []
    for files in repositories():
        read = package.read(files, REGISTRY)
        flows += (flow.follow(one, read.tables) for one in read.definitions.values())
    for page in (path for path in tracked() if path.endswith(".md")):
        for text in processes_in((ROOT / page).read_text("utf-8")):
            if definition := parse_process(text.encode(), page, REGISTRY, Limits()).definition:
                flows.append(flow.follow(definition, {}))
    assert len(flows) > 100
    assert [problem for one in flows for problem in one.problems] == []

"""The guide's steps work at every batch size, and the kit reports a step that does not."""

import re
from dataclasses import replace
from pathlib import Path
from types import ModuleType

import pytest

from molecule import sdk
from molecule.component.registry import Registry
from molecule.sdk import batches, testing
from tests.components.builders import REGISTRY
from tests.components.test_contract_kit import STEP, Copy, check

GUIDE = Path(__file__).parents[2] / "docs" / "extending" / "batches.md"


def test_the_steps_of_the_guide_work_at_every_batch_size():
    module, registry = ModuleType("guide"), Registry(triggers=dict(REGISTRY.triggers))
    exec("".join(re.findall(r"```python\n(.*?)```", GUIDE.read_text(), re.DOTALL)), vars(module))
    registry.add_module(module)
    config = "{type: largest, of: n * 2}"
    testing.check_batch_sizes("{type: present}", [1, None, None, {"a": None}] * 2, registry)
    testing.check_batch_sizes(config, [{"n": 1}, {}, {"n": "x"}, {"n": 3}] * 2, registry)
    rows = batches.Rows.of_values([{"n": 1}, {"n": 3}, {}]).documents()
    step = testing.make_step(config, registry).component
    assert step.process_list(rows, testing.make_context()) == [sdk.Emit(None, rows[1])]


class LosesRows(Copy):
    def process_rows(self, rows, context):
        return batches.RowsOutcome(rows.slice(0, 2))


class FirstOfEachBatch(batches.BatchListStep):
    def __init__(self, config):
        pass

    def process_long_list(self, source):
        return (rows.slice(0, 1) for rows in source.batches())


class PreparesOtherBodies(Copy):
    effect, default_output, writes_batches = sdk.Effect.ONCE, "keep", True
    perform = perform_rows = None

    def prepare(self, document, context):
        return sdk.Request("target", document.value["n"])

    def prepare_rows(self, rows, context):
        return rows


WRITE = replace(
    STEP,
    effect=None,
    connection=True,
    example=replace(STEP.example, config="{type: http.it, connection: c}"),
)


@pytest.mark.parametrize(
    ("declare", "base", "message"),
    [
        (sdk.step("it", replace(STEP, by_row=True)), LosesRows, "in batches of 7, the values"),
        (
            sdk.step("it", replace(STEP, per="list")),
            FirstOfEachBatch,
            "in batches of 1, the values",
        ),
        (sdk.operation("http.it", WRITE), PreparesOtherBodies, "`prepare_rows` gives"),
    ],
)
def test_a_result_that_depends_on_batches_breaks_the_contract(declare, base, message):
    with pytest.raises(testing.ContractViolations, match=message):
        check(declare, base)

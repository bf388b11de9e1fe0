"""The engine's tests of blocks, retries and in-doubt effects, repeated with one row per batch."""

import importlib
from functools import partial

import pytest

from tests.fakes.batched_execution import BatchedExecution

MODULES = [
    importlib.import_module(f"tests.unit.engine.{name}")
    for name in (
        "control.test_reruns_and_exits",
        "control.test_routing_steps",
        "control.test_subprocess_calls",
        "flow.test_empty_lists",
        "flow.test_lists_with_in_doubt_documents",
        "flow.test_parent_documents",
        "flow.test_sorted_paths",
        "operations.test_in_doubt_split_documents",
    )
]
for tested in MODULES:
    globals().update({name: one for name, one in vars(tested).items() if name.startswith("test_")})


@pytest.fixture(autouse=True)
def tiny_batches(monkeypatch):
    for module in MODULES:
        monkeypatch.setattr(module, "Execution", partial(BatchedExecution, batch_rows=1))

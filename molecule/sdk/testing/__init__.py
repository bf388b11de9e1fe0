"""Test steps, connectors and triggers without a cluster.

The kit works with any test runner. A failed check raises `AssertionError`.
"""

from molecule.sdk.testing.builders import (
    Fence,
    installed_components,
    make_call,
    make_client,
    make_context,
    make_document,
    make_step,
    make_table,
    make_trigger,
    run_operation,
    run_step,
)
from molecule.sdk.testing.contract import check_contract, components_in
from molecule.sdk.testing.triggers import (
    FakeCluster,
    FakeTriggerContext,
    FieldStamper,
    TriggerCrashed,
    TriggerIdle,
    run_trigger,
)

__all__ = [
    "FakeCluster",
    "FakeTriggerContext",
    "Fence",
    "FieldStamper",
    "TriggerCrashed",
    "TriggerIdle",
    "check_contract",
    "components_in",
    "installed_components",
    "make_call",
    "make_client",
    "make_context",
    "make_document",
    "make_step",
    "make_table",
    "make_trigger",
    "run_operation",
    "run_step",
    "run_trigger",
]

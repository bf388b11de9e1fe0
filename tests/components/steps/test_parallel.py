"""`parallel`: which settings are refused; what it does stands in tests/unit/engine."""

import pytest

from tests.components.builders import a_step
from tests.components.faults import faults_of

PATHS = "paths: {a: [{id: x, type: stop}], b: [{id: y, type: stop}]}"


@pytest.mark.parametrize(("wait_for", "wanted"), [("all", 2), ("any", 1), ("1", 1), ("2", 2)])
def test_parallel_waits_for_all_any_or_a_number_of_paths(wait_for: str, wanted: int) -> None:
    component = a_step(f"{{type: parallel, {PATHS}, wait_for: {wait_for}}}").component
    assert (component.wanted, component.at_once) == (wanted, 2)


@pytest.mark.parametrize(
    ("fields", "told"),
    [
        ("wait_for: 3", "wait_for: cannot wait for 3 paths, because there are only 2"),
        ("wait_for: 0", "steps[0].wait_for: must be from 1 to 1000, got 0"),
        ("wait_for: some", "steps[0].wait_for: must be one of all, any; got some"),
        ("wait_for: true", "steps[0].wait_for: must be one of all, any; got true"),
        ("take: c", "take: there is no path named c; the paths are a, b"),
        ("take: a, wait_for: any", "take: requires wait_for: all"),
    ],
)
def test_bad_settings_are_refused(fields: str, told: str) -> None:
    found = faults_of(f"{{id: it, type: parallel, {PATHS}, {fields}}}")
    assert any(told in fault for fault in found), found

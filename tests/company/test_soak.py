"""A small company keeps its results through each fault of `./dev chaos company`."""

from pathlib import Path

import pytest

from chaos.company.faults import KINDS
from chaos.company.run import Report, execute
from tests.company import systems
from tests.company.processes import SIZE_MIN

pytestmark = [pytest.mark.slow, pytest.mark.server, pytest.mark.soak]


async def test_a_small_company_survives_every_fault(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if reason := systems.unavailable_reason():
        pytest.skip(reason)
    # Other tests share the machine, and must not cause a lease to expire.
    monkeypatch.setenv("MOLECULE_TIMING_PROFILE", "relaxed")
    parameters = Report(commit="", seed=1, processes=SIZE_MIN, minutes=1)
    report = await execute(tmp_path, parameters, list(KINDS), print)
    assert report.violations == []
    assert report.gaps == []
    assert report.faults == list(KINDS)

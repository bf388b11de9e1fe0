"""Measuring the time that a process waits for a CPU."""

from pathlib import Path

from molecule.telemetry.cpu_wait import CpuWaitCounter


def test_wait_time_is_the_second_field_of_schedstat(tmp_path: Path) -> None:
    result = tmp_path / "schedstat"
    result.write_text("953962000 7249896000 2\n")
    wait = CpuWaitCounter(result)
    assert wait.us() == 7_249_896
    result.write_text("953962000 7249999000 2\n")
    assert wait.us() == 7_249_999


def test_wait_time_is_zero_without_schedstat(tmp_path: Path) -> None:
    assert CpuWaitCounter(tmp_path / "nothing").us() == 0
    result = tmp_path / "schedstat"
    result.write_text("\n")
    assert CpuWaitCounter(result).us() == 0

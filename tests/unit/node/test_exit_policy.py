"""Which failures of the node process lead to a restart, and which need an operator."""

import pytest
from structlog.testing import capture_logs

from molecule.model.errors import DamagedData, DiskFailed, InvalidConfig, StorageFull
from molecule.node import exit_policy


def group(*errors: Exception) -> BaseExceptionGroup[BaseException]:
    """As task groups wrap what ended them, one in the other."""
    return BaseExceptionGroup("outer", [BaseExceptionGroup("inner", list(errors))])


def test_a_disk_failure_at_run_time_restarts_the_node_without_an_operator() -> None:
    # Found by runs with faults: one sync that failed stopped the node until a person came.
    assert not exit_policy.needs_operator("n1", group(DiskFailed("could not be synced")))


def test_a_disk_that_fails_while_the_node_starts_may_be_well_again_too() -> None:
    # No task group is there yet, so it comes alone.
    assert not exit_policy.needs_operator("n1", DiskFailed("could not be read"))
    assert exit_policy.needs_operator("n1", DamagedData("a flipped byte"))


def test_permanent_startup_errors_are_printed_and_need_an_operator(
    capsys: pytest.CaptureFixture[str],
) -> None:
    errors = InvalidConfig("the certificate is of another node"), DamagedData("a flipped byte")
    assert exit_policy.needs_operator("n1", group(*errors))

    output = capsys.readouterr().err
    assert output == (
        "molecule: node n1 cannot run: the certificate is of another node\n"
        "molecule: node n1 cannot run: a flipped byte\n"
    )


def test_anything_else_is_started_again() -> None:
    assert not exit_policy.needs_operator("n1", group(InvalidConfig("a"), ValueError("b")))
    assert not exit_policy.needs_operator("n1", group(DamagedData("a"), DiskFailed("b")))


def test_a_full_disk_is_told_in_words_and_not_by_a_place_in_the_code() -> None:
    with capture_logs() as lines:
        exit_policy.log_failure(StorageFull("the disk of /data is full"))
        exit_policy.log_failure(ValueError("a fault of ours"))

    assert lines[0] == {
        "event": "storage_failed",
        "log_level": "error",
        "reason": "the disk of /data is full",
    }
    assert (lines[1]["event"], "exc_info" in lines[1]) == ("node_failed", True)

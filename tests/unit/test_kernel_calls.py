"""Fallbacks for calls that some Python builds lack behave like the originals."""

import os
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from molecule.support import kernel_calls


@pytest.fixture(params=["as Python has it", "without"])
def _python(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    if request.param == "without":
        monkeypatch.delattr(os, "pidfd_open", raising=False)
        monkeypatch.delattr(os, "memfd_create", raising=False)
        monkeypatch.delattr(signal, "pidfd_send_signal", raising=False)


@pytest.mark.usefixtures("_python")
def test_a_process_is_signalled_by_its_descriptor_and_unknown_once_it_is_gone() -> None:
    with subprocess.Popen(["sleep", "60"]) as child:
        process = kernel_calls.pidfd_open(child.pid)
        kernel_calls.pidfd_send_signal(process, signal.SIGTERM)
        assert child.wait() == -signal.SIGTERM
        with pytest.raises(ProcessLookupError):
            kernel_calls.pidfd_send_signal(process, signal.SIGTERM)
        os.close(process)
        with pytest.raises(ProcessLookupError):
            kernel_calls.pidfd_open(child.pid)


@pytest.mark.usefixtures("_python")
def test_a_memfd_is_readable_by_path_and_not_inherited() -> None:
    held = kernel_calls.memfd_create("certificate")
    try:
        assert not os.get_inheritable(held)
        os.write(held, b"text")
        with open(f"/proc/self/fd/{held}", "rb") as file:  # noqa: PTH123  # a name, not a path
            assert file.read() == b"text"
    finally:
        os.close(held)


@pytest.mark.parametrize(
    ("before", "slice_ms", "after"),
    [
        (os.SCHED_OTHER, 10, os.SCHED_BATCH),
        (os.SCHED_OTHER, 0, os.SCHED_OTHER),
        (os.SCHED_IDLE, 10, os.SCHED_IDLE),
    ],
)
def test_batch_scheduling_replaces_only_the_default_policy(before, slice_ms, after):
    def in_own_thread():
        os.sched_setscheduler(0, before, os.sched_param(0))
        nice = os.nice(1)
        kernel_calls.use_batch_scheduling(slice_ms)
        assert os.nice(0) == nice
        return os.sched_getscheduler(0)

    with ThreadPoolExecutor(1) as thread:
        assert thread.submit(in_own_thread).result() == after

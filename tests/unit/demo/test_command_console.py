"""`molecule demo --console` serves the console until it is interrupted."""

import asyncio
import contextlib
import signal
from pathlib import Path
from unittest.mock import Mock

import pytest

from molecule.demo import command


@pytest.mark.parametrize(("failures", "code"), [([], 0), (["one flight was lost"], 1)])
def test_an_interrupt_after_the_run_keeps_its_exit_code(
    monkeypatch: pytest.MonkeyPatch, failures: list[str], code: int
) -> None:
    events = []

    @contextlib.asynccontextmanager
    async def serving(*_, **__):
        try:
            yield "link"
        finally:
            events.append("proxy stopped")

    async def run(*, on_started, on_finished):
        await on_started(Path("context.json"))
        asyncio.get_running_loop().call_soon(signal.raise_signal, signal.SIGTERM)
        await on_finished((Mock(), failures, 1.0))
        events.append("returned without an interrupt")

    monkeypatch.setattr(command, "Demo", lambda *_: Mock(run=run))
    monkeypatch.setattr(command, "build_if_needed", lambda: events.append("built"))
    monkeypatch.setattr(command, "open_browser", events.append)
    monkeypatch.setattr(command.proxy, "serving", serving)
    monkeypatch.setattr(command.reports, "summary_lines", lambda *_, **__: [])

    assert command.demo(plain=True, console=True) == code
    assert events == ["built", "link", "proxy stopped"]

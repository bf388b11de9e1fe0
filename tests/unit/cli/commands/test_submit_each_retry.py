"""Retrying `molecule execution submit --each` reports the inputs that were already accepted."""

from pathlib import Path

import httpx2
import pytest

from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell


def test_each_repeated_tells_how_many_were_known(shell: Shell, service: FakeGatewayService) -> None:
    Path("two.jsonl").write_text('{"a": 1}\n{"a": 2}\n')
    words = ("execution", "submit", "echo", "-f", "two.jsonl", "--each", "--key", "k")
    assert "known_already  0\n" in shell.run(*words).stdout
    assert "known_already  2\n" in shell.run(*words).stdout
    assert sorted(service.keys) == ["k/0", "k/1"]


def test_each_sends_no_more_at_once_than_a_node_takes(
    shell: Shell, service: FakeGatewayService
) -> None:
    """500 documents of 20 kB were refused together, though each of them is small."""
    Path("many.jsonl").write_text(f'{{"a": "{"x" * 20_000}"}}\n' * 500)
    result = shell.run("execution", "submit", "echo", "-f", "many.jsonl", "--each", "--key", "k")

    assert (result.code, "accepted       500\n" in result.stdout) == (0, True)
    assert set(service.keys) == {f"k/{number}" for number in range(500)}


def test_an_interrupted_batch_prints_the_key_to_retry_with(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Submitted anew without it they would all run twice."""

    def stop(_request: httpx2.Request) -> httpx2.Response:
        raise KeyboardInterrupt

    Path("many.jsonl").write_text("1\n2\n")
    monkeypatch.setattr(shell.nodes, "handle_request", stop)
    result = shell.run("execution", "submit", "echo", "-f", "many.jsonl", "--each", "--key", "k")

    assert (result.code, "retry the whole command with --key k" in result.stderr) == (130, True)

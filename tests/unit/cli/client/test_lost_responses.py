"""After a lost response, the CLI reports the unknown outcome and never repeats unsafely."""

import httpx2
import pytest

from molecule.model.errors import MoleculeError, NoLeader, Overloaded
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell


def _broken(request: httpx2.Request) -> Exception:
    return httpx2.ReadError("connection reset", request=request)


@pytest.mark.parametrize("refusal", [Overloaded("too many requests"), NoLeader("electing")])
def test_a_refusal_of_another_node_does_not_undo_what_the_first_may_have_done(
    shell: Shell, service: FakeGatewayService, refusal: MoleculeError
) -> None:
    shell.nodes.silent["n1"] = _broken
    service.down = refusal
    result = shell.run("execution", "submit", "echo", "--key", "k1")

    assert result.code == 3
    assert result.stderr.endswith(
        "  next: retry with --key k1; if the request was accepted, you get the same execution\n"
    )


def test_a_lost_response_after_a_rejection_is_an_unknown_outcome(
    shell: Shell, service: FakeGatewayService
) -> None:
    service.down = NoLeader("electing")
    shell.nodes.silent["n2"] = _broken
    result = shell.run("execution", "submit", "echo", "--key", "k1")

    assert result.code == 3
    assert "retry with --key k1" in result.stderr


def test_a_proxy_that_gave_up_waiting_does_not_say_that_nothing_happened(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    def answer(_request: httpx2.Request) -> httpx2.Response:
        return httpx2.Response(504, content=b"<h1>Gateway Time-out</h1>")

    monkeypatch.setattr(shell.nodes, "handle_request", answer)
    result = shell.run("execution", "submit", "echo", "--key", "k1")

    assert (result.code, "retry with --key k1" in result.stderr) == (3, True)
    assert shell.run("execution", "list").code == 1


def test_not_found_after_a_lost_response_exits_as_an_unknown_outcome(shell: Shell) -> None:
    shell.nodes.silent["n1"] = _broken

    assert shell.run("cluster", "leave", "n3", "--dead", "--yes").code == 3
    assert shell.run("cluster", "status").code == 1


@pytest.mark.parametrize(
    "command",
    [
        ("table", "put", "prices", "a", "1"),
        ("queue", "purge", "parcels", "--yes"),
        ("alert", "silence", "Slow", "--for", "1h"),
        ("alert", "unsilence", "s1"),
        ("alert", "test"),
        ("route", "test", "team"),
    ],
)
def test_a_non_idempotent_command_is_not_retried_after_a_lost_response(
    shell: Shell, command: tuple[str, ...]
) -> None:
    """A second purge takes what came behind the first, a second row what somebody wrote."""
    shell.nodes.silent["n1"] = _broken

    assert shell.run(*command).code == 3
    assert len(shell.nodes.requests) == 1


@pytest.mark.parametrize(
    ("command", "again"),
    [
        ("execution submit echo --wait 70s", "execution follow e1"),
        ("execution cancel --process echo --yes", "bulk follow cancel-"),
    ],
)
def test_accepted_work_that_nobody_can_ask_for_any_more_has_not_failed(
    shell: Shell,
    service: FakeGatewayService,
    monkeypatch: pytest.MonkeyPatch,
    command: str,
    again: str,
) -> None:
    service.ends = False
    service.resources["begin_bulk/"] = {"items": 1, "effects": []}
    answers = shell.nodes.handle_request

    def only_posts(request: httpx2.Request) -> httpx2.Response:
        if request.method == "GET":
            raise httpx2.ConnectError("connection refused", request=request)
        return answers(request)

    monkeypatch.setattr(shell.nodes, "handle_request", only_posts)
    result = shell.run(*command.split())

    assert result.code == 3
    assert (
        f"the operation continues in the cluster; check it with: molecule {again}" in result.stderr
    )


def test_an_interrupted_submission_prints_how_to_follow_or_retry_it(
    shell: Shell, service: FakeGatewayService, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Submitted anew without its key it would run twice."""

    def stop(_request: httpx2.Request) -> httpx2.Response:
        raise KeyboardInterrupt

    def answer(request: httpx2.Request) -> httpx2.Response:
        return next(answers)(request)

    service.ends = False
    answers = iter([shell.nodes.handle_request, stop, stop])
    monkeypatch.setattr(shell.nodes, "handle_request", answer)
    result = shell.run("execution", "submit", "echo", "--key", "k1", "--wait", "5m")
    assert (result.code, result.stderr) == (
        *(
            130,
            (
                "the operation continues in the cluster; check it with: molecule execution "
                "follow e1\n"
                "stopped\n"
            ),
        ),
    )
    result = shell.run("execution", "submit", "echo", "--key", "k2")
    assert (result.code, "may have been accepted; retry with --key k2" in result.stderr) == (
        130,
        True,
    )

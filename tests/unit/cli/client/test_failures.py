"""Errors of the command line, compared as the whole texts that people read."""

import json
from collections.abc import Callable
from pathlib import Path

import httpx2
import pytest

from molecule.cli.client.failures import Failure
from molecule.cli.local import serve
from molecule.cli.main import check_ansible_conflict
from molecule.model.errors import Finding, InvalidProcess, Unavailable
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell


def _refused(request: httpx2.Request) -> Exception:
    return httpx2.ConnectError("connection refused", request=request)


def _broken(request: httpx2.Request) -> Exception:
    return httpx2.ReadError("connection reset", request=request)


def test_unknown_command_names_the_near_one(shell: Shell) -> None:
    result = shell.run("execution", "lst")

    assert result.code == 2
    assert result.stderr == (
        'error: unknown command "lst". Did you mean "list"? Available commands: '
        "submit, list, show, timeline, follow, signal, doubts, cancel, ...\n"
        "  next: see: molecule execution --help\n"
    )


@pytest.mark.parametrize(
    ("tokens", "told"),
    [
        (("execution", "show"), "molecule execution show needs EXECUTION"),
        (("ca", "init"), "molecule ca init needs --cluster"),
        (
            ("process", "pause", "echo", "--reason"),
            'command "process pause" parameter --reason requires an argument.',
        ),
    ],
)
def test_missing_argument_is_named_as_the_help_names_it(
    shell: Shell, tokens: tuple[str, ...], told: str
) -> None:
    result = shell.run(*tokens)

    assert result.code == 2
    assert result.stderr.splitlines()[0] == f"error: {told}"


def test_no_cluster_is_known_says_how_to_get_one(shell: Shell, monkeypatch) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(shell.folder))
    (shell.folder / ".molecule" / "context.json").unlink()
    result = shell.run("cluster", "status")

    assert result.code == 2
    assert result.stderr == (
        "error: no cluster context found\n"
        f"  why:  there is no .molecule/context.json in {shell.folder} or any parent folder\n"
        "  next: start a local cluster with: molecule up\n"
        "        or select a context file with --context or MOLECULE_CONTEXT\n"
        "        or sign in to a cluster with: molecule login --url URL --ca FILE\n"
    )


@pytest.mark.parametrize(
    ("context", "why"),
    [
        (
            "{",
            (
                "the file is not valid JSON: Expecting property name enclosed in double quotes: "
                "line 1 column"
            ),
        ),
        ("[]", "the file must contain a JSON object"),
        ('{"urls": []}', "`urls` must be a list of URLs such as https://127.0.0.1:7443"),
        (
            '{"urls": ["https://x:port"]}',
            "`urls` must look like https://127.0.0.1:7443, but https://x:",
        ),
        (
            '{"urls": ["https://"]}',
            "`urls` must look like https://127.0.0.1:7443, but https:// does not",
        ),
        ('{"urls": ["http://x"]}', "`urls` must start with https://, but http://x does not"),
        ('{"urls": ["https://x"]}', "`ca` must be the path of the CA certificate"),
    ],
)
def test_context_that_cannot_be_used_says_why(shell: Shell, context: str, why: str) -> None:
    (shell.folder / "mine.json").write_text(context)
    result = shell.run("cluster", "status", "--context", "mine.json")

    assert result.code == 2
    first, second, *_ = result.stderr.splitlines()
    assert first == "error: cannot load the context mine.json"
    assert second.startswith(f"  why:  {why}")


def test_token_file_that_is_missing_is_named(shell: Shell) -> None:
    (shell.folder / ".molecule" / "token").unlink()
    result = shell.run("cluster", "status")

    assert result.stderr == (
        f"error: cannot read the token file {shell.folder}/.molecule/token\n"
        "  why:  No such file or directory\n"
        f"  next: fix `token_file` in {shell.folder}/.molecule/context.json\n"
    )


def test_wrong_token_names_where_it_came_from(shell: Shell) -> None:
    (shell.folder / ".molecule" / "token").write_text("other")
    result = shell.run("cluster", "status")

    assert result.code == 1
    assert result.stderr == (
        "error: show the cluster: unauthenticated\n"
        "  why:  send the admin token: Authorization: Bearer …\n"
        "  next: sign in with: molecule login\n"
        "        or check MOLECULE_TOKEN and the token file configured in "
        f"{shell.folder}/.molecule/context.json\n"
    )


def test_no_node_answers_tells_each_and_the_key_to_repeat_with(shell: Shell) -> None:
    shell.nodes.silent = {"n1": _refused, "n2": _refused}
    result = shell.run("execution", "submit", "echo", "--key", "k1")

    assert result.code == 1
    assert result.stderr == (
        "error: submit to echo: no node is reachable\n"
        "  why:  https://n1:1: connection refused\n"
        "        https://n2:1: connection refused\n"
        "  next: start the nodes, or fix `urls` in "
        f"{shell.folder}/.molecule/context.json\n"
        "        then retry with --key k1\n"
    )


def test_broken_link_after_sending_is_an_unknown_outcome(shell: Shell) -> None:
    shell.nodes.silent = {"n1": _broken, "n2": _refused}
    result = shell.run("execution", "submit", "echo", "--key", "k1")

    assert result.code == 3


def test_cancel_is_not_repeated_at_another_node_when_it_may_have_happened(shell: Shell) -> None:
    shell.nodes.silent["n1"] = _broken
    result = shell.run("execution", "cancel", "e1", "--yes")

    assert result.code == 3
    assert result.stderr == (
        "error: cancel e1: the outcome is unknown\n"
        "  why:  https://n1:1: connection reset\n"
        "  next: check whether the command took effect before you retry it\n"
    )
    assert len(shell.nodes.requests) == 1


def test_submit_without_answer_in_time_says_the_key(
    shell: Shell, service: FakeGatewayService
) -> None:
    service.down = Unavailable("the node process is restarting")
    result = shell.run("execution", "submit", "echo", "--key", "k1")

    assert result.code == 3
    assert result.stderr == (
        "error: submit to echo: outcome unknown\n"
        "  why:  the request timed out with an unknown outcome; retry with the same "
        "idempotency key (the node process is restarting)\n"
        "  next: retry with --key k1; if the request was accepted, you get the same "
        "execution\n"
    )
    assert [host for host, _ in shell.nodes.requests] == ["n1", "n2"]


def test_limit_is_told_with_what_to_do(shell: Shell) -> None:
    result = shell.run("execution", "submit", "echo", "--key", "k" * 300)

    assert result.code == 1
    assert result.stderr == (
        "error: submit to echo: limit exceeded\n"
        "  why:  300 exceeds the limit idempotency_key_length_max (256)\n"
        "  next: stay within idempotency_key_length_max, or raise that limit in the node "
        "configuration\n"
    )


def test_unknown_process_says_where_to_look(shell: Shell) -> None:
    result = shell.run("execution", "submit", "nowhere")

    assert result.stderr == (
        "error: submit to nowhere: not found\n"
        "  why:  no process nowhere is deployed\n"
        "  next: see what exists with: molecule process list\n"
    )


def test_faults_of_a_repository_are_listed_with_their_places(
    shell: Shell, service: FakeGatewayService
) -> None:
    (shell.folder / "environments").mkdir()
    (shell.folder / "environments/dev.yaml").write_text("environment: dev")
    service.down = InvalidProcess(
        (
            Finding("processes/a.yaml", 3, 5, "steps[0].type", "unknown step mapp", "map?"),
            Finding("processes/a.yaml", 9, 1, "", "a key is given twice"),
        )
    )
    result = shell.run("apply", "-f", ".", "--environment", "dev")

    assert result.code == 1
    assert result.stderr == (
        "error: apply . to dev: invalid process\n"
        "  why:  processes/a.yaml:3:5 steps[0].type: unknown step mapp (map?)\n"
        "        processes/a.yaml:9:1 a key is given twice\n"
        "  next: fix the listed errors and apply again\n"
    )


def test_apply_to_an_environment_without_file_says_which_there_are(shell: Shell) -> None:
    (shell.folder / "environments").mkdir()
    (shell.folder / "environments/dev.yaml").write_text("")
    result = shell.run("apply", "-f", ".", "--environment", "prod")

    assert result.code == 2
    assert result.stderr == (
        "error: . has no environment prod\n"
        "  why:  environments/ contains: dev\n"
        "  next: create environments/prod.yaml\n"
    )


def test_input_that_is_not_json_says_where(shell: Shell) -> None:
    Path("bad.jsonl").write_text('{"a": 1}\n{"a": }\n')
    result = shell.run("execution", "submit", "echo", "-f", "bad.jsonl")

    assert result.code == 2
    assert result.stderr.startswith(
        "error: bad.jsonl is not valid JSON\n  why:  line 2, column 7: "
    )


def test_wait_that_is_no_duration_is_wrong_usage(shell: Shell) -> None:
    result = shell.run("execution", "submit", "echo", "--wait", "soon")

    assert result.code == 2
    assert result.stderr == (
        "error: --wait soon is not a valid duration\n"
        "  next: use a value such as 500ms, 30s, 5m, 2h or 1d\n"
    )


def test_a_response_from_another_kind_of_server_is_reported(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    stranger: Callable[[httpx2.Request], httpx2.Response] = lambda _: httpx2.Response(  # noqa: E731
        200, html="<h1>hello</h1>"
    )
    monkeypatch.setattr(shell.nodes, "handle_request", stranger)
    result = shell.run("cluster", "status")

    assert result.stderr == (
        "error: show the cluster: the response from https://n1:1 is not a Molecule API "
        "response\n"
        "  why:  status 200, 14 bytes\n"
        f"  next: check `urls` in {shell.folder}/.molecule/context.json\n"
    )


def test_fault_of_ours_is_told_without_a_traceback(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    def broken(_: httpx2.Request) -> httpx2.Response:
        message = "the impossible"
        raise ZeroDivisionError(message)

    monkeypatch.setenv("XDG_STATE_HOME", str(shell.folder))
    monkeypatch.delenv("MOLECULE_DEBUG", raising=False)
    monkeypatch.setattr(shell.nodes, "handle_request", broken)
    result = shell.run("cluster", "status")

    assert result.code == 1
    (saved,) = (shell.folder / "molecule" / "errors").iterdir()
    assert result.stderr == (
        "error: molecule cluster status failed unexpectedly\n"
        "  why:  ZeroDivisionError: the impossible\n"
        f"  next: report this bug with the traceback in {saved}\n"
    )


def test_ansible_s_tool_in_the_same_environment_is_refused() -> None:
    with pytest.raises(Failure) as refused:
        check_ansible_conflict(lambda **_: iter([object()]))

    assert refused.value.text() == (
        "error: Ansible's Molecule is installed in the same Python environment\n"
        "  why:  both are imported as `molecule`, so neither works reliably\n"
        "  next: install molecule-runtime in a separate virtual environment"
    )


def test_our_own_distribution_is_not_taken_for_the_rival() -> None:
    check_ansible_conflict()


TLS = "tls: {ca: ca.pem, certificate: n.pem, key: n.key}\nadmin_token_file: token\n"


def test_configuration_of_a_node_is_read_with_its_paths_made_absolute(tmp_path: Path) -> None:
    path = tmp_path / "node.yaml"
    path.write_text(f"id: n1\ndata: data\nhttp: 127.0.0.1:1\n{TLS}")
    config = serve.load_config(path, {"MOLECULE_HTTP": "127.0.0.1:2", "HOME": "x"})

    assert config.http == "127.0.0.1:2"
    assert config.data == str(tmp_path / "data")
    assert config.tls.key == str(tmp_path / "n.key")
    assert config.admin_token_file == str(tmp_path / "token")
    assert config.http_tls is None


def test_configuration_with_faults_tells_all_of_them(tmp_path: Path) -> None:
    path = tmp_path / "node.yaml"
    path.write_text(f"id: N_1\ndata: data\nport: 3\n{TLS}")

    with pytest.raises(Failure) as refused:
        serve.load_config(path, {"MOLECULE_SLOTS": "many"})

    assert refused.value.code == 2
    assert refused.value.what == f"cannot load the configuration {path}"
    faults = refused.value.why.splitlines()
    assert [fault.removeprefix(f"{path}: ").partition(":")[0] for fault in faults] == [
        "id",
        "MOLECULE_SLOTS",
        "port",
    ]


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("id: n1\nid: n2\n", "node.yaml:2:1"),
        ("- n1\n", "node.yaml:1:1 must be a mapping of settings"),
        ("[" * 50_000, "nested deeper than the limit of 50 levels"),
    ],
)
def test_configuration_that_is_no_map_or_an_attack_is_refused(
    tmp_path: Path, text: str, why: str
) -> None:
    path = tmp_path / "node.yaml"
    path.write_text(text)

    with pytest.raises(Failure) as refused:
        serve.load_config(path, {})

    assert why in refused.value.why


def test_configuration_that_is_missing_is_named(tmp_path: Path) -> None:
    with pytest.raises(Failure) as refused:
        serve.load_config(tmp_path / "no.yaml", {})

    assert refused.value.text() == (
        f"error: cannot load the configuration {tmp_path}/no.yaml\n"
        f"  why:  {tmp_path}/no.yaml: No such file or directory\n"
        "  next: fix the file, or the MOLECULE_* variable that overrides the setting"
    )


def test_failure_of_a_context_is_json_safe(shell: Shell) -> None:
    (shell.folder / "mine.json").write_text(json.dumps({"urls": ["https://x"], "ca": 5}))
    result = shell.run("node", "list", "--context", "mine.json")

    assert result.code == 2

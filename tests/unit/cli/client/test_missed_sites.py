"""An action that a hub carries out for itself alone fails, unless only the hub was addressed."""

import httpx2
import pytest

ENTRY = {
    "environment": "prod",
    "sites": ["north", "south"],
    "runs_at_hub": False,
    "subject": "It",
    "message": "It covers only the hub.",
    "command": "molecule do it",
    "run_at": "site",
}
VIEW = {
    "environment": "prod",
    "unconfirmed_voters": [],
    "is_set": True,
    "next": None,
    "erasure": "",
    "summary": "",
    "erased": [],
    "kept": [],
    "complete": True,
    "items": [],
    "omitted": [],
}
ACTIONS = [
    "environment encryption enable prod --yes",
    "environment quota prod --running 1",
    "erase --environment prod --track patient=p-1 --yes",
    "erase --environment prod --track patient=p-1 --export out.jsonl",
    "credential bind env:KEY --environment prod --to a.example.com",
]


@pytest.fixture
def run(shell, monkeypatch):
    def run(command, entry=ENTRY):
        def respond(request):
            headers = {"molecule-site": request.headers.get("molecule-site", "")}
            return httpx2.Response(200, headers=headers, json=VIEW | {"sites_not_covered": [entry]})

        monkeypatch.setattr(shell.nodes, "handle_request", respond)
        return shell.run(*command.split(), "-o", "json")

    return run


@pytest.mark.parametrize("command", ACTIONS)
def test_an_action_that_misses_sites_fails_and_names_them(run, command):
    result = run(command)
    assert result.code == 1
    assert "error: the command covered the hub, but not north, south" in result.stderr
    assert "at north, south, run: molecule do it" in result.stderr


@pytest.mark.parametrize(
    "command",
    [
        *(f"{action} --site hub" for action in ACTIONS),
        "environment encryption show prod",
        "environment promotion prod --approval",
        "credential bind key --environment prod --to a.example.com",
    ],
)
def test_a_read_a_rollout_and_an_action_for_the_hub_succeed(run, command):
    result = run(command)
    assert result.code == 0, result.stderr


def test_the_result_is_printed_and_the_next_command_is_not_affected(run):
    assert '"environment": "prod"' in run(ACTIONS[0]).stdout
    assert run(ACTIONS[0], ENTRY | {"sites": []}).code == 0

"""Run every command that calls the API against a node, and the relayed ones through a hub too.

The commands change a whole cluster, so they have their own hub and site. The transcripts run in
order, and each one builds on the state that the earlier ones left.
"""

import asyncio
import inspect
import re
from collections import defaultdict
from collections.abc import Iterator

import httpx2
import pytest
from cyclopts import App

from molecule.cli.main import app
from molecule.model.operations.catalog import all_operations
from tests.cluster.hybrid.commands import repository, transcripts
from tests.cluster.hybrid.harness import Hybrid, Spec

RUNS = (
    ("setup", "dev", ""),
    ("relayed", "dev", ""),
    ("attach", "plant", ""),
    ("relayed", "plant", "--site east"),
    ("withheld", "plant", ""),
    ("local", "dev", ""),
)
"""Each transcript with its environment, and the options that are added to each command."""

WITHOUT_API = {
    *("process new", "process lint", "process upgrade", "process test", "process schema"),
    *("preview", "schema show", "schema check", "connector new", "connector import"),
    *("connector add", "process template"),
    *("import boomi", "import boomi-execution", "singer install", "singer list", "singer remove"),
    *("alert rules", "cluster inspect", "cluster wrap-key", "cluster verify-backup"),
    *("cluster restore", "cluster recover", "cluster create", "ca init", "ca issue"),
    *("pod restore", "pod certificates", "pod secrets", "pod zone", "version", "completion"),
    *("serve", "down", "server reset", "server trust"),
}
NEED_OWN_PROCESSES = {
    *("up", "console", "demo", "cluster join", "server create", "server join", "server restore"),
    *("pod drain", "standby rejoin", "standby import", "chaos run", "chaos report"),
    *("server install-requested", "chaos drill"),
}
"""These start, stop or break nodes, or serve until interrupted. Other tests cover them."""


def commands(group: App = app, prefix: str = "") -> Iterator[tuple[str, App]]:
    for name in group:
        if not name.startswith("-"):
            if group[name].default_command:
                yield prefix + name, group[name]
            yield from commands(group[name], f"{prefix}{name} ")


def command_of(row: transcripts.Row) -> str:
    return " ".join(app.parse_commands(row.command.split())[0])


def test_every_command_has_a_row():
    known = dict(commands())
    rows = [row for name, _, _ in RUNS for row in transcripts.read(name)]
    assert known.keys() - set(map(command_of, rows)) == WITHOUT_API | NEED_OWN_PROCESSES
    for name in WITHOUT_API:
        assert "shared" not in inspect.signature(known[name].default_command).parameters, name


def is_relayed(request: str) -> bool:
    return any(
        re.fullmatch(f"{route.method} /api/v1{re.sub(r'{.*?}', '[^/]+', route.path)}", request)
        for operation in all_operations()
        if operation.relay
        for route in operation.routes
    )


@pytest.mark.asyncio(loop_scope="session")
async def test_every_command_works(tmp_path, monkeypatch):
    def with_backups(name: str) -> Spec:
        (tmp_path / name).mkdir()
        return Spec(settings={"backup": {"to": str(tmp_path / name)}})

    requests, send = defaultdict(set), httpx2.Client.send

    def recording(client, request, **options):
        requests[command].add(f"{request.method} {request.url.path}")
        return send(client, request, **options)

    sites = {"east": with_backups("site-backups")}
    async with Hybrid(tmp_path, sites, with_backups("hub-backups")) as hybrid:
        site = hybrid.sites["east"]
        secure = {
            "base_url": site.place("n1").url,
            "ca": site.context_file.with_name("ca.pem").read_text(),
        }
        repository.write(tmp_path, hybrid.hub.recorder.url, secure)
        monkeypatch.chdir(tmp_path)
        monkeypatch.setenv("MOLECULE_CONTEXT", str(hybrid.hub.context_file))
        monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
        monkeypatch.setattr(httpx2.Client, "send", recording)
        variables = {
            "at_site": f"--context {hybrid.sites['east'].context_file}",
            "hub": str(hybrid.hub.context_file.parent),
            "url": hybrid.hub.place("n1").url,
        }
        for name, environment, options in RUNS:
            # The target answers after the step has timed out, which leaves its effect in doubt.
            hybrid.hub.recorder.slow("held", seconds=5)
            variables |= {"env": environment, "in": f"--environment {environment}"}
            for row in transcripts.read(name):
                command = command_of(row)
                problem = await asyncio.to_thread(transcripts.run, row, variables, options)
                assert not problem, f"in {environment}, {problem}"

    relayable = {name for name, sent in requests.items() if all(map(is_relayed, sent))}
    # These need addresses, which no site shares.
    relayable -= {"network export", "cluster config", "chaos list", "chaos heal"}
    assert relayable <= set(map(command_of, transcripts.read("relayed")))

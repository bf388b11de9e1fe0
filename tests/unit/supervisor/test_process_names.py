"""OS process names show which node each process belongs to."""

import json
import os
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

import pytest

from molecule.supervisor import node_supervisor
from molecule.supervisor.child_programs import Programs

SETTINGS = json.dumps({"id": "n2", "data": "/srv/molecule/n2/data"})


class ProcessReplaced(Exception):
    """This process would be another program now."""


def test_every_child_names_its_node_and_its_data_folder() -> None:
    children = Programs().for_node("n2", "/srv/molecule/n2/data")
    commands = (children.node, children.worker, children.gateway, children.report)
    assert {command[3:] for command in commands} == {("n2", "/srv/molecule/n2/data")}


def test_the_supervisor_names_them_too(monkeypatch: pytest.MonkeyPatch) -> None:
    def become(_path: str, command: Sequence[str], _environ: Mapping[str, str]) -> None:
        raise ProcessReplaced(command[1:])

    monkeypatch.setattr(os, "execve", become)
    with pytest.raises(ProcessReplaced) as became:
        node_supervisor.run(SETTINGS)
    assert became.value.args == (["-m", "molecule.serve", "n2", "/srv/molecule/n2/data"],)


def test_the_mmap_threshold_is_lowered_unless_the_environment_sets_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    name = "MALLOC_MMAP_THRESHOLD_"
    monkeypatch.delenv(name, raising=False)
    assert int(node_supervisor.supervisor_command(SETTINGS)[1][name]) < 8 * 1024 * 1024, (
        "a part of a large file"
    )
    monkeypatch.setenv(name, "65536")
    assert node_supervisor.supervisor_command(SETTINGS)[1][name] == "65536"


def test_a_node_loads_no_code_from_the_folder_where_somebody_starts_it(tmp_path: Path) -> None:
    (tmp_path / "json.py").write_text("raise SystemExit(99)")
    data = tmp_path / "data"
    command, environ = node_supervisor.supervisor_command(
        json.dumps({"id": "n1", "data": str(data)})
    )
    # There is no place for its socket, so it ends by itself.
    environ["XDG_RUNTIME_DIR"] = str(tmp_path / "nowhere")
    ended = subprocess.run(command, env=environ, cwd=tmp_path, timeout=60, check=False)
    assert ended.returncode == node_supervisor.EXIT_CONFIG

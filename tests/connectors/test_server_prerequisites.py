"""The test servers need no account of another server, and name a prerequisite that is missing."""

import os
import pwd
import sys
from pathlib import Path
from typing import NoReturn

import pytest

from tests.components import postgresql_server
from tests.connectors import file_servers, programs
from tests.patterns import __main__ as patterns


@pytest.fixture(autouse=True)
def _root_without_service_accounts(monkeypatch: pytest.MonkeyPatch) -> None:
    def unknown(name: str) -> NoReturn:
        raise KeyError(name)

    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setattr(pwd, "getpwnam", unknown)


def test_uploading_to_the_sftp_server_needs_no_ftp_account(tmp_path: Path) -> None:
    program = programs.Program(("sshd",), tmp_path, 0, file_servers._greets)
    server = file_servers.FileServer("sftp", program, tmp_path, {})
    assert server.put("in/flights.csv", "rows").read_text() == "rows"


def test_a_pattern_names_a_missing_account(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(postgresql_server, "find_programs", lambda: tmp_path)
    monkeypatch.setattr(sys, "argv", ["pattern", "price-and-stock"])
    assert patterns.main() == 2
    assert "user postgres does not exist (Debian: postgresql)" in capsys.readouterr().err

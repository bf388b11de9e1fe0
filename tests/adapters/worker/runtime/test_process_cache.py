"""Opened processes, their clients, and secrets."""

from pathlib import Path

import pytest

from molecule.config import Limits
from molecule.definition import package
from molecule.model.errors import InvalidConfig, NotFound
from molecule.worker.runtime.process_cache import ProcessCache
from molecule.worker.security.node_secrets import NodeSecrets
from tests.adapters.worker.test_execution_host import FILES
from tests.fakes import target as fake_target


def given() -> tuple[ProcessCache, str, bytes]:
    registry = fake_target.registry()
    made = package.build(FILES, "test", registry)
    packages = ProcessCache(registry, Limits())
    packages.put(made.versions[0].version, made.versions[0].package)
    packages.put("environment:test", made.environment_settings)
    return packages, made.versions[0].version, made.environment_settings


def test_a_process_is_opened_once() -> None:
    packages, version, _ = given()
    assert packages.open(version, "test") is packages.open(version, "test")


def test_changed_settings_reopen_the_process() -> None:
    packages, version, settings = given()
    first = packages.open(version, "test")
    packages.put("environment:test", settings.replace(b'"values":{}', b'"values":{"site":"A"}'))
    assert packages.open(version, "test") is not first


def test_an_environment_that_was_not_delivered_is_not_found() -> None:
    packages, version, _ = given()
    with pytest.raises(NotFound):
        packages.open(version, "other")


async def test_a_step_without_a_connection_has_no_client() -> None:
    packages, version, _ = given()
    assert await packages.open(version, "test").client(None) is None


def test_a_credential_comes_from_the_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("DESK_TOKEN", "s3")
    assert NodeSecrets().value("env:DESK_TOKEN") == "s3"


def test_a_credential_comes_from_a_file(tmp_path: Path) -> None:
    (tmp_path / "token").write_text("s3\n")
    assert NodeSecrets().value(f"file:{tmp_path / 'token'}") == "s3"


@pytest.mark.parametrize("reference", ["env:NOT_THERE_AT_ALL", "file:/no/such/file", "plain"])
def test_a_credential_that_is_missing_is_told_by_its_reference(reference: str) -> None:
    with pytest.raises(InvalidConfig, match=reference):
        NodeSecrets().value(reference)

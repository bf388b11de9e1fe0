"""The Dockerfile, Compose file and systemd unit, checked by their tools or run as commands."""

import importlib.metadata
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any, Final
from unittest.mock import Mock

import pytest
import yaml
from packaging.requirements import Requirement

from molecule.cli import main
from molecule.cli.install import new_cluster_files
from molecule.cli.local import recovery_mode, serve
from molecule.cli.server.machine import UNIT_TEMPLATE
from molecule.node.certificates import node_certificate
from tests.helm.chart import one, program, render
from tests.tidy.source import ROOT

DOCKERFILE: Final = (ROOT / "Dockerfile").read_text(encoding="utf-8")


def locked(*options: str) -> set[str]:
    """Names that `./dev requirements` prints."""
    done = subprocess.run(
        [sys.executable, str(ROOT / "dev"), "requirements", *options],
        capture_output=True,
        text=True,
        check=True,
    )
    return set(re.findall(r"^([\w.-]+)==", done.stdout, re.MULTILINE))


def test_the_image_gets_all_that_its_packages_need_and_nothing_of_developers() -> None:
    names = locked()
    assert names.isdisjoint({"pytest", "mypy", "ruff", "hypothesis"})
    assert {"grpcio", "duckdb", "pysyncobj"} <= names
    for name in names:
        try:
            needs = importlib.metadata.requires(name) or []
        except importlib.metadata.PackageNotFoundError:
            continue  # of another platform
        wanted = [Requirement(each) for each in needs]
        missing = {
            each.name.lower().replace("_", "-")
            for each in wanted
            if each.marker is None or each.marker.evaluate({"extra": ""})
        } - names
        assert not missing, name


def test_an_image_without_extras_is_smaller() -> None:
    names = locked("--extras", "")
    assert "grpcio" in names
    assert names.isdisjoint({"duckdb", "aiokafka"})


@pytest.mark.server
def test_pods_run_as_the_user_that_the_image_has() -> None:
    users = {
        str(one(render(), kind)["spec"]["template"]["spec"]["securityContext"]["runAsUser"])
        for kind in ("StatefulSet", "Job")
    }
    assert users == set(re.findall(r"^USER (\d+):\d+$", DOCKERFILE, re.MULTILINE))


def test_compose_starts_three_nodes_from_files_that_it_makes(tmp_path: Path) -> None:
    services: dict[str, Any] = yaml.safe_load((ROOT / "compose.yaml").read_text())["services"]
    here = str(tmp_path / "cluster")

    def local(command: list[str]) -> list[str]:
        return [word.replace("/cluster", here) for word in command]

    (tmp_path / "cluster").mkdir()
    for _ in range(2):  # each `docker compose up` does it again
        assert main.main(local(services["files"]["command"])) == 0
    voters = set()
    for name in sorted(set(services) - {"files"}):
        result = local(services[name]["command"])
        assert result[:2] == ["serve", "--config"]
        config = serve.load_config(Path(result[2]), {})
        assert config.id == name
        assert config.rpc.startswith(f"{name}:")
        assert node_certificate.load(config).current.identity.name == name
        voters.add(config.voters)
    assert voters == {("n1", "n2", "n3")}


def test_files_of_a_cluster_whose_making_broke_off_are_made_anew(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """`docker compose up` would find half a folder at each start, and never begin."""
    new = tmp_path / "new"
    with monkeypatch.context() as patched:
        patched.setattr(
            new_cluster_files, "write_private", Mock(side_effect=RuntimeError("killed"))
        )
        with pytest.raises(RuntimeError, match="killed"):
            new_cluster_files.create_bundles(
                new, cluster="molecule", hosts={"n1": "192.0.2.11"}, data="/d", days=9
            )
    words = ["cluster", "create", str(new), "--if-missing", "--node", "n1=192.0.2.11"]
    assert main.main(words) == 0
    assert [path.name for path in tmp_path.iterdir()] == ["new"]
    assert serve.load_config(tmp_path / "new" / "n1" / "node.yaml", {}).id == "n1"


def test_recovery_mode_listens_only_on_loopback(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    assert main.main(["cluster", "create", str(tmp_path / "new"), "--node", "n1=192.0.2.11"]) == 0
    settings, _ = recovery_mode.prepare_recovery(
        serve.load_config(tmp_path / "new" / "n1" / "node.yaml", {})
    )
    assert (settings.http_listen or settings.http) == "127.0.0.1:7443"


def test_no_node_gets_the_key_of_the_authority_or_the_admin_token(tmp_path: Path) -> None:
    folder = tmp_path / "new"
    assert main.main(["cluster", "create", str(folder), "--node", "n1=192.0.2.11"]) == 0
    secrets = [(folder / name).read_bytes().strip() for name in ("ca.key", "admin-token")]
    files = [path.read_bytes() for path in (folder / "n1").iterdir()]
    assert not [secret for secret in secrets for content in files if secret in content]
    private = [path for path in folder.rglob("*") if path.suffix == ".key"]
    assert {path.stat().st_mode & 0o777 for path in private} == {0o600}


@pytest.mark.parametrize("nodes", [("n1=a", "n2=b"), ("n1=a", "n1=b", "n1=c"), ("n1",), ("N=a",)])
def test_a_cluster_that_makes_no_sense_is_refused(tmp_path: Path, nodes: tuple[str, ...]) -> None:
    words = [word for node in nodes for word in ("--node", node)]
    assert main.main(["cluster", "create", str(tmp_path / "new"), *words]) == 2
    assert not (tmp_path / "new").exists()


def test_create_gives_the_voters_of_a_hub_a_link_port(tmp_path: Path) -> None:
    create = ["cluster", "create", str(tmp_path / "new"), "--node", "n1=192.0.2.11"]
    assert main.main([*create, "--hub-public", "hub.example.com"]) == 2
    assert main.main([*create, "--hub-public", "hub.example.com:443"]) == 0
    hub = serve.load_config(tmp_path / "new" / "n1" / "node.yaml", {}).hub
    assert (hub.address, hub.listen) == ("192.0.2.11:7444", "0.0.0.0:7444")
    assert hub.public == ("hub.example.com:443",)


@pytest.mark.server
def test_systemd_understands_the_unit(tmp_path: Path) -> None:
    text = UNIT_TEMPLATE.read_text(encoding="utf-8")
    # Neither program nor user are on this machine.
    text = text.replace("/opt/molecule/bin/molecule", "/bin/true")
    text = re.sub(r"^(User|Group)=.*$", r"\1=root", text, flags=re.MULTILINE)
    unit = tmp_path / "molecule.service"
    unit.write_text(text)
    done = subprocess.run(
        [program("systemd-analyze"), "verify", "--man=no", str(unit)],
        capture_output=True,
        text=True,
        check=False,
        env={**os.environ, "SYSTEMD_LOG_LEVEL": "warning"},
    )
    assert (done.returncode, done.stderr) == (0, "")


def test_the_unit_waits_for_network_mounts_and_spills_to_a_private_folder_on_disk() -> None:
    unit, service = UNIT_TEMPLATE.read_text(encoding="utf-8").split("[Service]")
    assert re.search(r"^After=.*\bremote-fs\.target\b", unit, flags=re.MULTILINE)
    assert {"Environment=TMPDIR=/var/tmp", "PrivateTmp=yes"} <= set(service.splitlines())


def test_a_node_of_the_unit_may_write_its_backups_and_files() -> None:
    """Where the pages have them; as root owns them, a person says who may."""
    text = UNIT_TEMPLATE.read_text(encoding="utf-8")
    of_backups = (ROOT / "docs" / "operations" / "backup.md").read_text(encoding="utf-8")
    place = re.search(r"^  to: (/\S+)", of_backups, flags=re.MULTILINE)
    protected = re.search(r"^ProtectSystem=(\w+)$", text, flags=re.MULTILINE)
    assert place is not None
    assert protected is not None
    read_only = {"full": ("/usr/", "/boot/", "/efi/", "/etc/"), "strict": ("/",)}[protected[1]]
    assert not f"{place[1]}/".startswith(read_only)


def test_a_node_of_the_unit_may_write_its_next_certificates() -> None:
    """Beside its settings, where `cluster create` has them read."""
    text = UNIT_TEMPLATE.read_text(encoding="utf-8")
    started = re.search(r"^ExecStart=.* --config (\S+)$", text, flags=re.MULTILINE)
    assert started is not None
    assert f"\nReadWritePaths=-{Path(started[1]).parent}\n" in text


def test_the_final_image_has_the_system_libraries_of_the_sql_server_driver() -> None:
    final_stage = DOCKERFILE.rpartition("\nFROM ")[2]
    (packages,) = re.findall(r"apt-get install (.*)", final_stage)
    assert {"libltdl7", "libkrb5-3", "libgssapi-krb5-2"} <= set(packages.split())

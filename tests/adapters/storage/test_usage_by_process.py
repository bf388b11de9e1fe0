"""Disk usage by process while the store is open, and the usage that a node reports."""

from pathlib import Path

from molecule.config import Limits, NodeConfig, TlsFiles
from molecule.model.settings import optional_extras
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.monitoring.diagnostics import NodeDiagnostics
from molecule.storage.history import usage_by_process
from molecule.storage.state_store import StateStore
from tests.adapters.storage.builders import a_payload, an_end, an_event, marked


async def test_the_greatest_part_comes_first_and_only_the_latest_count(tmp_path: Path) -> None:
    store = await StateStore.create(tmp_path / "state.db", limits=Limits())
    ends = [
        an_end(f"e{number}", ended_at_ms=number * 1_000, process="orders" if number % 4 else "big")
        for number in range(1, 13)
    ]
    store.stage(
        marked(
            1,
            history=tuple(ends),
            payloads=tuple(a_payload(f"e{number}", inline=b"x" * 9_000) for number in (4, 8, 12)),
            timeline=tuple(an_event(f"e{number}") for number in range(1, 13)),
        )
    )
    await store.flush()
    first, second = usage_by_process.usage_by_process(tmp_path / "state.db", latest=8)
    assert (first.process, first.executions, first.first_at_ms) == ("big", 2, 8_000)
    assert (second.process, second.executions, second.last_at_ms) == ("orders", 6, 11_000)
    assert first.size_bytes > 18_000 > second.size_bytes > 0

    tls = TlsFiles(ca="ca.pem", certificate="c.pem", key="canary.key")
    backup = BackupSettings(to="/canary", log_every_ms=7_000)
    config = NodeConfig(
        id="n1", data=str(tmp_path), tls=tls, admin_token_file="canary", slots=7, backup=backup
    )
    view = await NodeDiagnostics(config, tmp_path / "state.db", lambda: {"n2": False}).view()
    assert view["links"] == {"n2": False}
    assert [one["process"] for one in view["fills"]] == ["big", "orders"]
    assert view["settings"]["slots"] == 7
    assert view["log_every_ms"] == 7_000
    assert "canary" not in str(view)
    await store.close()


def test_extras_are_those_of_the_package() -> None:
    project = (Path(__file__).parents[3] / "pyproject.toml").read_text(encoding="utf-8")
    result = project.split("[project.optional-dependencies]")[1].split("\n[")[0]
    names = {line.partition(" = ")[0] for line in result.splitlines() if " = [" in line}
    assert set(optional_extras.EXTRAS) == names - {"all"}
    assert optional_extras.missing_extras(lambda name: name != "duckdb") == ["transform", "parquet"]
    assert optional_extras.required_extras(["kafka.publish", "map", "sql.insert"]) == {"kafka"}

"""Record a release's fixtures with its own source: `python -m tests.upgrade.record VERSION`.

Add the release to `releases.json` first. Fixtures that exist are left alone: they define what
later versions must stay compatible with, so a failing test is never a reason to record again.
"""

import io
import json
import shutil
import sys
import tarfile
import tempfile
import time
from functools import partial
from pathlib import Path
from types import ModuleType

from tests.upgrade import (
    crash,
    data_directory,
    fixtures,
    hub_and_site,
    keys,
    loads,
    releases,
    spelled_keys,
    standby,
    surface,
    voters,
    warehouse,
)
from tests.upgrade.single_node import running_node

_RESTART_AFTER_MS = 600_000
"""Simulated downtime: longer than every lease, shorter than the deduplication window."""


def record(version: str) -> None:
    """Write the fixtures that the release's directory lacks."""
    recorders = {
        fixtures.LOG_FIELDS: _record_log_fields,
        fixtures.SURFACE: _record_surface,
        fixtures.DATA_DIRECTORY: _record_data_directory,
        fixtures.HUB_AND_SITE: _record_hub_and_site,
        fixtures.LOADS: partial(_record_scenario, loads, fixtures.LOADS),
        fixtures.STANDBY: partial(_record_scenario, standby, fixtures.STANDBY),
        fixtures.WAREHOUSE: partial(_record_scenario, warehouse, fixtures.WAREHOUSE),
        fixtures.CRASH: partial(_record_scenario, crash, fixtures.CRASH),
        fixtures.VOTERS: partial(_record_scenario, voters, fixtures.VOTERS),
        fixtures.KEYS: partial(_record_scenario, keys, fixtures.KEYS),
        fixtures.SPELLED_KEYS: partial(_record_scenario, spelled_keys, fixtures.SPELLED_KEYS),
        fixtures.RECORDING: _record_state,
    }
    for name, recorder in recorders.items():
        exists = (releases.DIRECTORY / version / name).exists()
        if version in fixtures.releases_with(name) and not exists:
            with tempfile.TemporaryDirectory() as folder:
                recorder(version, releases.shared_source(version), Path(folder))


def _record_log_fields(version: str, source: Path, _scratch: Path) -> None:
    fixtures.write_text(version, fixtures.LOG_FIELDS, releases.run(source, "log_fields.py"))


def _record_surface(version: str, source: Path, scratch: Path) -> None:
    offered = surface.extract(source, scratch, include_imports=False)
    fixtures.write_text(version, fixtures.SURFACE, surface.to_json(offered))


def _record_state(version: str, _source: Path, scratch: Path) -> None:
    source = releases.unpacked(version, scratch)  # The release's tests write into their tree.
    examples = sorted(path.parent for path in (source / "docs").rglob("environments"))
    output = releases.run(source, "record_state.py", *map(str, [*examples, surface.SAMPLE]))
    fixtures.write_compressed(version, fixtures.RECORDING, output.encode())


def _record_data_directory(version: str, source: Path, scratch: Path) -> None:
    with data_directory.running_target() as target, running_node(source, scratch / "first") as api:
        executions = data_directory.populate(api, target)
    restart_at_ms = time.time_ns() // 1_000_000 + _RESTART_AFTER_MS
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        tar.add(scratch / "first/data", "data", filter=_without_owner)
        (scratch / "second").mkdir()
        (scratch / "first/data").rename(scratch / "second/data")
        with (
            data_directory.running_target() as target,
            running_node(source, scratch / "second", now_ms=restart_at_ms) as api,
        ):
            expected = {
                "restart_at_ms": restart_at_ms,
                "executions": executions,
                "responses": data_directory.read_back(api, executions),
                "continued": data_directory.continue_work(api, target, executions),
            }
        (scratch / "expected.json").write_text(json.dumps(expected, indent=1))
        tar.add(scratch / "expected.json", "expected.json", filter=_without_owner)
    _write_archive(version, fixtures.DATA_DIRECTORY, archive.getvalue(), scratch)


def _record_hub_and_site(version: str, source: Path, scratch: Path) -> None:
    first, second = scratch / "first", scratch / "second"
    expected = hub_and_site.populate(source, first)
    expected["restart_at_ms"] = time.time_ns() // 1_000_000 + _RESTART_AFTER_MS
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for name in hub_and_site.STORED:
            tar.add(first / name, name, filter=_without_owner)
            shutil.copytree(first / name, second / name)
        expected["restored"] = hub_and_site.restore_backup(source, second, expected)
        expected["continued"] = hub_and_site.continue_work(source, second, expected)
        (scratch / "expected.json").write_text(json.dumps(expected, indent=1))
        tar.add(scratch / "expected.json", "expected.json", filter=_without_owner)
    _write_archive(version, fixtures.HUB_AND_SITE, archive.getvalue(), scratch)


def _record_scenario(
    scenario: ModuleType, fixture: str, version: str, source: Path, scratch: Path
) -> None:
    first, second = scratch / "first", scratch / "second"
    expected = scenario.populate(source, first)
    expected["restart_at_ms"] = time.time_ns() // 1_000_000 + _RESTART_AFTER_MS
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for name in scenario.STORED:
            tar.add(first / name, name, filter=_without_owner)
            (second / name).parent.mkdir(parents=True, exist_ok=True)
            (first / name).rename(second / name)
        expected["continued"] = scenario.continue_work(source, second, expected)
        (scratch / "expected.json").write_text(json.dumps(expected, indent=1))
        tar.add(scratch / "expected.json", "expected.json", filter=_without_owner)
    _write_archive(version, fixture, archive.getvalue(), scratch)


def _write_archive(version: str, name: str, content: bytes, scratch: Path) -> None:
    for private in (str(scratch), str(releases.ROOT), sys.prefix, "PRIVATE KEY"):
        assert private.encode() not in content, f"{name} contains {private!r}"
    fixtures.write_compressed(version, name, content)


def _without_owner(member: tarfile.TarInfo) -> tarfile.TarInfo:
    member.uid = member.gid = 0
    member.uname = member.gname = ""
    return member


if __name__ == "__main__":
    record(sys.argv[1])

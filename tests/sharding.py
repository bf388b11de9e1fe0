"""Pytest plugin that gives each xdist worker its own share of the fast suite's files.

Normally every worker imports every file, which takes longer than most fast tests do. The slow suite
keeps the dynamic scheduling of `tests.scheduling`, because its tests differ widely in duration.
"""

import zlib
from bisect import bisect_left
from functools import cache
from pathlib import Path
from typing import Any, Final

import pytest
from xdist.scheduler import EachScheduling

from tests.selection import selected_suite

_COUNT: Final = pytest.StashKey[int]()
_NUMBERS: Final = pytest.StashKey[dict[int, int]]()
"""The shard of each worker, by the identity of its spec."""


class ShardScheduler(EachScheduling):
    """Scheduler that makes each worker run everything that it collected."""

    def schedule(self) -> None:
        # xdist would report progress against the size of one shard.
        session = self.config.pluginmanager.get_plugin("session")
        session.testscollected = sum(map(len, self.node2collection.values()))
        super().schedule()


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_setupnodes(config: pytest.Config, specs: list[object]) -> None:
    # Pytest never ignores a file that is an argument, and -x cannot stop the other shards.
    has_only_folders = all((config.invocation_params.dir / each).is_dir() for each in config.args)
    if selected_suite(config) == "fast" and has_only_folders and not config.option.maxfail:
        config.stash[_COUNT] = len(specs)


@pytest.hookimpl(optionalhook=True)
def pytest_configure_node(node: Any) -> None:
    """Assign the shard. The replacement of a crashed worker has its spec, and gets its shard."""
    if _COUNT in node.config.stash:
        numbers = node.config.stash.setdefault(_NUMBERS, {})
        number = numbers.setdefault(id(node.gateway.spec), len(numbers))
        node.workerinput["shard"] = (number, node.config.stash[_COUNT])


@pytest.hookimpl(optionalhook=True, tryfirst=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: object) -> ShardScheduler | None:
    return ShardScheduler(config, log) if _COUNT in config.stash else None


@pytest.hookimpl(tryfirst=True)
def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Ignore the files of the other workers."""
    shard = getattr(config, "workerinput", {}).get("shard")
    if shard is None or collection_path.is_dir():
        return None
    number, count = shard
    folder = str(collection_path.parent).removeprefix(f"{config.rootpath}/")
    position = bisect_left(_test_files(collection_path.parent), collection_path.name)
    return (zlib.crc32(folder.encode()) + position) % count != number or None


@cache
def _test_files(folder: Path) -> list[str]:
    """Return a folder's test files. They are dealt in turn, because their costs are alike."""
    return sorted(path.name for path in folder.glob("test_*.py"))

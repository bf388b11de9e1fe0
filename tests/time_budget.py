"""Pytest plugin for `--budget`, which runs the core tests and as many others as the time allows.

The tests in tests/core.txt always run. The others follow in the order of `tests.changed_folders`,
and none of them starts after the deadline. A deadline needs no list of durations, which would go
stale and would fit only one machine.
"""

import subprocess
import time
from collections import Counter
from pathlib import Path
from typing import Any, Final

import pytest

from tests.changed_folders import in_priority_order
from tests.selection import SlowList

CORE: Final = SlowList(Path(__file__).with_name("core.txt").read_text(encoding="utf-8"))
_REASON: Final = "the time budget is used up"
_PLAN: Final = pytest.StashKey[dict[str, Any]]()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.getgroup("molecule").addoption(
        "--budget",
        type=float,
        metavar="SECONDS",
        help="run tests/core.txt, then the tests of the changed folders and others for this long",
    )


def pytest_configure(config: pytest.Config) -> None:
    if config.option.budget is None:
        return
    if hasattr(config, "workerinput"):
        config.stash[_PLAN] = config.workerinput["budget_plan"]
        return
    if config.getoption("dist") != "loadgroup" or config.option.suite not in ("slow", "all"):
        raise pytest.UsageError("--budget needs workers; run `./dev test --slow --budget SECONDS`")
    changed = subprocess.check_output([config.rootpath / ".ci/changed-files"], text=True)
    head = subprocess.run(["git", "rev-parse", "HEAD"], capture_output=True, text=True, check=False)
    config.stash[_PLAN] = {
        "deadline": time.monotonic() + config.option.budget,
        "changed": changed.splitlines(),
        "seed": head.stdout,
    }
    config.pluginmanager.register(LeftOutReport(), "left-out-report")


@pytest.hookimpl(optionalhook=True)
def pytest_configure_node(node: Any) -> None:
    node.workerinput["budget_plan"] = node.config.stash.get(_PLAN, None)


def is_optional(item: pytest.Item) -> bool:
    return _PLAN in item.config.stash and not CORE.has(item.nodeid)


def is_used_up(config: pytest.Config) -> bool:
    return _PLAN in config.stash and time.monotonic() >= config.stash[_PLAN]["deadline"]


def by_priority(config: pytest.Config, items: list[pytest.Item]) -> list[pytest.Item]:
    """Keep the required tests in their order, and sort the optional ones after them."""
    if _PLAN not in config.stash:
        return items
    plan = config.stash[_PLAN]
    files = {_file_of(item.nodeid) for item in items if is_optional(item)}
    ordered = in_priority_order(files, plan["changed"], plan["seed"])
    ranks = {file: rank for rank, file in enumerate(ordered)}
    return sorted(items, key=lambda item: ranks[_file_of(item.nodeid)] if is_optional(item) else -1)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Leave out soak tests, and the tests that the scheduler had already given to this worker."""
    if is_optional(item) and (is_used_up(item.config) or item.get_closest_marker("soak")):
        pytest.skip(_REASON)


def is_left_out(report: pytest.TestReport) -> bool:
    return report.skipped and _REASON in str(report.longrepr)


def _file_of(nodeid: str) -> str:
    return nodeid.partition("::")[0]


class LeftOutReport:
    """Summary of the tests that did not start."""

    def __init__(self) -> None:
        self._collected: set[str] = set()
        self._started: set[str] = set()

    @pytest.hookimpl(optionalhook=True)
    def pytest_xdist_node_collection_finished(self, ids: list[str]) -> None:
        self._collected.update(ids)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.when == "setup" and not is_left_out(report):
            self._started.add(report.nodeid)

    @pytest.hookimpl(tryfirst=True)
    def pytest_report_teststatus(self, report: pytest.TestReport) -> tuple[str, str, str] | None:
        return ("", "", "") if is_left_out(report) else None

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        left_out = Counter(map(_file_of, self._collected - self._started))
        totals = Counter(map(_file_of, self._collected))
        folders: dict[str, list[str]] = {}
        for file, count in sorted(left_out.items()):
            folder, _, name = file.rpartition("/")
            share = "" if count == totals[file] else f" ({count} of {totals[file]})"
            folders.setdefault(folder, []).append(name + share)
        terminalreporter.section("tests left out for lack of time")
        for folder, names in folders.items():
            terminalreporter.write_line(f"{folder}/: {', '.join(names)}")
        terminalreporter.write_line(f"left out {left_out.total()} of {totals.total()} slow tests")

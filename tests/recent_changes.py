"""Pytest plugin for `--recent`, which runs the core tests and those of recently changed packages.

The tests in tests/core.txt always run. Other files are chosen in the order of
`tests.changed_folders`, and are charged their seconds in tests/durations.txt. No clock is read, so
a commit runs the same tests on every machine. Files are chosen before they are imported, because
importing all of them in every worker would take a large part of the run.
"""

import re
import subprocess
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Final, TypedDict

import pytest

from tests.changed_folders import in_priority_order
from tests.selection import SLOW_LIST, SlowList
from tools.ci_history import DURATIONS_FILE, read_durations

CORE: Final = SlowList(Path(__file__).with_name("core.txt").read_text(encoding="utf-8"))
BUDGET_S: Final = 300
"""The sum of the chosen files' durations, besides the core. Four workers share this time."""
FILE_MAX_S: Final = BUDGET_S // 3
"""A longer file would displace the other packages, and keep one worker busy after the rest end."""
UNRECORDED_S: Final = 60
_MARKER: Final = re.compile(r"\bmark\.(slow|server)\b")


class Plan(TypedDict):
    """The files that run besides the core, and the affected files that do not fit."""

    chosen: dict[str, int]
    left_out: list[str]
    has_history: bool


_PLAN: Final = pytest.StashKey[Plan]()


def within_budget(ordered: Iterable[str], seconds: Mapping[str, int]) -> dict[str, int]:
    """Return each file that still fits when its turn comes, with its duration."""
    chosen, left_s = {}, BUDGET_S
    for file in ordered:
        if seconds[file] <= min(left_s, FILE_MAX_S):
            chosen[file] = seconds[file]
            left_s -= seconds[file]
    return chosen


def slow_files(root: Path) -> dict[str, int]:
    """Return the duration of each file that may have slow tests."""
    recorded = read_durations(root / DURATIONS_FILE)
    seconds = {}
    for path in root.glob("tests/**/test_*.py"):
        file = path.relative_to(root).as_posix()
        if CORE.has_whole_file(file):
            continue
        if file in recorded:
            seconds[file] = recorded[file].seconds
        elif SLOW_LIST.has_part_of(file) or _MARKER.search(path.read_text(encoding="utf-8")):
            seconds[file] = UNRECORDED_S
    return seconds


def plan_for(root: Path) -> Plan:
    seconds = slow_files(root)
    changed = subprocess.check_output([root / ".ci/changed-files"], encoding="utf-8")
    has_history = changed != "*\n"
    commits = [part.splitlines() for part in changed.split("\n\n")] if has_history else [[*seconds]]
    ordered = in_priority_order(seconds, commits, seed=changed)
    chosen = within_budget(ordered, seconds)
    left_out = sorted(set(ordered) - set(chosen))
    return Plan(chosen=chosen, left_out=left_out, has_history=has_history)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.getgroup("molecule").addoption(
        "--recent",
        action="store_true",
        help="run only tests/core.txt and the tests of the packages that the last commits changed",
    )


def pytest_configure(config: pytest.Config) -> None:
    if not config.option.recent:
        return
    if config.option.suite != "slow":
        raise pytest.UsageError("--recent selects slow tests; run `./dev test --slow --recent`")
    worker = getattr(config, "workerinput", None)
    config.stash[_PLAN] = worker["recent_plan"] if worker else plan_for(config.rootpath)


@pytest.hookimpl(optionalhook=True)
def pytest_configure_node(node: Any) -> None:
    node.workerinput["recent_plan"] = node.config.stash.get(_PLAN, None)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    if _PLAN not in config.stash or not collection_path.match("test_*.py"):
        return None
    file = str(collection_path).removeprefix(f"{config.rootpath}/")
    return None if file in config.stash[_PLAN]["chosen"] or CORE.has_part_of(file) else True


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if _PLAN not in config.stash:
        return
    selected: list[pytest.Item] = []
    left_out: list[pytest.Item] = []
    for item in items:
        is_chosen = item.nodeid.partition("::")[0] in config.stash[_PLAN]["chosen"]
        runs = CORE.has(item.nodeid) or (is_chosen and not item.get_closest_marker("soak"))
        (selected if runs else left_out).append(item)
    items[:] = selected
    config.hook.pytest_deselected(items=left_out)


def pytest_terminal_summary(
    terminalreporter: pytest.TerminalReporter, config: pytest.Config
) -> None:
    if _PLAN not in config.stash:
        return
    plan, write = config.stash[_PLAN], terminalreporter.write_line
    terminalreporter.section("slow tests of the changed packages")
    if not plan["has_history"]:
        write("This checkout lacks the recent commits, so every package counts as changed.")
    write(f"chose {sum(plan['chosen'].values())} of {BUDGET_S} s, by {DURATIONS_FILE}:")
    for file, seconds in plan["chosen"].items():
        write(f"{seconds:5} s  {file}")
    write(f"left out {len(plan['left_out'])} test files of changed packages")
    folders: dict[str, list[str]] = {}
    for file in plan["left_out"]:
        folder, _, name = file.rpartition("/")
        folders.setdefault(folder, []).append(name)
    for folder, names in folders.items():
        write(f"    {folder}/: {', '.join(names)}")

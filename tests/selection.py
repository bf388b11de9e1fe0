"""Pytest plugin that selects the fast tests, the slow tests or both, and reports what it left out.

A test belongs to the fast suite unless it has the marker `slow` or `server`. Without a flag, only
the fast suite runs. Naming a path or passing `-m` runs everything that matches.
"""

from collections import Counter
from typing import Any, Final

import pytest

_REASONS: Final = {
    "server": "need a server or system tool that .ci/run installs",
    "slow": "are slow (real clusters, long simulations, large inputs)",
    "fast": "belong to the fast suite",
}
_LEFT_OUT: Final = pytest.StashKey[dict[str, int]]()


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("molecule", "Molecule test suites")
    for suite, description in (
        ("fast", "run only tests that are quick and need nothing but Python (the default)"),
        ("slow", "run only the tests marked `slow` or `server`"),
        ("all", "run fast, slow and server tests (the default when a path or -m is given)"),
    ):
        group.addoption(
            f"--{suite}", dest="suite", action="store_const", const=suite, help=description
        )


def category(item: pytest.Item) -> str:
    """Return `server`, `slow` or `fast`, according to the test's markers."""
    return next((name for name in ("server", "slow") if item.get_closest_marker(name)), "fast")


def _selected_suite(config: pytest.Config) -> str:
    is_explicit = config.args_source is pytest.Config.ArgsSource.ARGS or config.option.markexpr
    return config.option.suite or ("all" if is_explicit else "fast")


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Deselect the other suite. This runs last, after `conftest.py` files have added markers."""
    suite = _selected_suite(config)
    selected: list[pytest.Item] = []
    left_out: list[pytest.Item] = []
    for item in items:
        is_selected = suite == "all" or (category(item) == "fast") == (suite == "fast")
        (selected if is_selected else left_out).append(item)
    items[:] = selected
    config.hook.pytest_deselected(items=left_out)
    config.stash[_LEFT_OUT] = dict(Counter(map(category, left_out)))
    if hasattr(config, "workeroutput"):
        config.workeroutput["left_out"] = config.stash[_LEFT_OUT]


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node: Any) -> None:
    """Take the counts from an xdist worker, because the controller does not collect tests."""
    if left_out := getattr(node, "workeroutput", {}).get("left_out"):
        node.config.stash[_LEFT_OUT] = left_out


def pytest_terminal_summary(
    terminalreporter: pytest.TerminalReporter, config: pytest.Config
) -> None:
    left_out = config.stash.get(_LEFT_OUT, {})
    if not left_out:
        return
    terminalreporter.section("tests left out")
    for name, reason in _REASONS.items():
        if name in left_out:
            terminalreporter.write_line(f"{left_out[name]} tests {reason}")
    command = "./dev test" if "fast" in left_out else "./dev test --slow"
    terminalreporter.write_line(
        f"Run them with `{command}`, or everything with `./dev test --all`."
    )

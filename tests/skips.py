"""Pytest plugin for `--refuse-unlisted-skips`, which fails a run that skips tests unexpectedly.

A missing tool may skip a test on a developer's machine, but must not go unnoticed in CI. The
accepted reasons are in tests/skips.txt.
"""

from pathlib import Path

import pytest

ALLOW_LIST = Path(__file__).parent / "skips.txt"


def allowed_reasons(text: str) -> tuple[str, ...]:
    """Parse the allow list, ignoring comments and empty lines."""
    lines = (line.strip() for line in text.splitlines())
    return tuple(line for line in lines if line and not line.startswith("#"))


def is_allowed(reason: str, allowed: tuple[str, ...]) -> bool:
    """Return whether the reason starts with an entry of the allow list."""
    return reason.removeprefix("Skipped: ").startswith(allowed)


class UnlistedSkips:
    """Collector of unlisted skips that fails the run at its end."""

    def __init__(self, allowed: tuple[str, ...]) -> None:
        self._allowed = allowed
        self._unlisted: list[str] = []

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.skipped and not hasattr(report, "wasxfail"):
            self._check(report.nodeid, report.longrepr)

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        """Check files that are skipped as a whole."""
        if report.skipped:
            self._check(report.nodeid, report.longrepr)

    def _check(self, nodeid: str, longrepr: object) -> None:
        reason = longrepr[2] if isinstance(longrepr, tuple) else str(longrepr)
        if not is_allowed(str(reason), self._allowed):
            self._unlisted.append(f"{nodeid}: {reason}")

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        for line in self._unlisted:
            terminalreporter.write_line(f"skip not listed in tests/skips.txt: {line}", red=True)

    @pytest.hookimpl(trylast=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if self._unlisted and session.exitstatus == pytest.ExitCode.OK:
            session.exitstatus = pytest.ExitCode.TESTS_FAILED


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.getgroup("molecule").addoption(
        "--refuse-unlisted-skips",
        action="store_true",
        help="fail if a test is skipped for a reason that tests/skips.txt does not list",
    )


def pytest_configure(config: pytest.Config) -> None:
    """Register the check in the xdist controller, which receives the reports of all workers."""
    if config.getoption("--refuse-unlisted-skips") and not hasattr(config, "workerinput"):
        allowed = allowed_reasons(ALLOW_LIST.read_text(encoding="utf-8"))
        config.pluginmanager.register(UnlistedSkips(allowed), "unlisted-skips")

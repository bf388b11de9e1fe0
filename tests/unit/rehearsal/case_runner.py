"""Run a test case against a single process, without a cluster."""

import asyncio
from collections.abc import Mapping
from textwrap import dedent, indent

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.rehearsal import suite

REGISTRY = discover(extensions=False)
CONNECTIONS = {
    "connections/desk.yaml": b"connection: desk\nconnector: http\n",
    "connections/store.yaml": b"connection: store\nconnector: sql\n",
}


def report(
    steps: str,
    case: str,
    *,
    head: str = "",
    everywhere: bool = False,
    files: Mapping[str, str] | None = None,
) -> suite.Report:
    """Run one test case against a process `orders`. The steps and the case are YAML."""
    process = f"molecule: 2\nprocess: orders\n{dedent(head)}steps:\n{indent(dedent(steps), '  ')}"
    cases = f"process: orders\ncases:\n  - name: it\n{indent(dedent(case), '    ')}"
    extra_files = {path: text.encode() for path, text in (files or {}).items()}
    repository = {
        **CONNECTIONS,
        "processes/orders.yaml": process.encode(),
        "tests/orders.yaml": cases.encode(),
        **extra_files,
    }
    return asyncio.run(suite.run(repository, REGISTRY, Limits(), crash_everywhere=everywhere))


def problems(steps: str, case: str, **more: object) -> list[str]:
    """Return the problems of the test case, asserting that its files are valid."""
    # `more` holds keyword arguments of `report`
    suite_report = report(steps, case, **more)  # type: ignore[arg-type]
    assert suite_report.findings == (), [str(finding) for finding in suite_report.findings]
    (result,) = suite_report.results
    return list(result.problems)

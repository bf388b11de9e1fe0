"""Check process versions against a promotion rule, as a subprocess of the node.

The request on standard input is `{packages: [text], files: {path: base64}, checks, limits}`, and
the list of problems is written to standard output. Only the test cases come from `files`. The
processes under test come from the packages, so a client cannot have other code tested.
"""

import asyncio
import base64
import sys
from collections.abc import Collection, Mapping

import orjson

from molecule.component.registry import Registry, discover_lazily
from molecule.config import Limits
from molecule.definition import package as packages
from molecule.definition.authoring.lint import lint
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import load
from molecule.expression.engine_factory import create_engine
from molecule.rehearsal import suite


def find_problems(
    package: bytes,
    tests: Mapping[str, bytes],
    checks: Collection[str],
    registry: Registry,
    limits: Limits,
) -> list[str]:
    """Return the reasons why one version fails the `checks`: `tests`, `lint` or `owner`."""
    content = packages.contents(package)
    files = {path: text.encode() for path, text in content["files"].items()}
    repository = packages.read(files, registry, limits, is_stored=True)
    if repository.findings:
        return [str(finding) for finding in repository.findings]
    definition = next(
        item for item in repository.definitions.values() if item.file == content["file"]
    )
    own_tests = {
        path: text
        for path, text in tests.items()
        if _concerns(path, text, repository.definitions, limits)
    }
    problems = []
    if "owner" in checks and not definition.owner.strip():
        problems.append(f"owner: {definition.file} names no owner (add `owner: NAME`)")
    if "lint" in checks:
        result = lint(files, registry, limits)
        problems += (f"lint: {finding}" for finding in (*result.faults, *result.warnings))
    if "tests" in checks:
        report = asyncio.run(suite.run(own_tests | files, registry, limits, is_stored=True))
        problems += (f"tests: {problem}" for problem in _test_problems(report, definition.name))
    return problems


def _concerns(path: str, text: bytes, processes: Collection[str], limits: Limits) -> bool:
    """Return False for a file of test cases that are written for another process."""
    root = load(text, Findings(path, limit=1), limits) if path.endswith(".yaml") else None
    tested = root.items.get("process") if root is not None else None
    return tested is None or tested.text in processes


def _test_problems(report: suite.Report, process: str) -> list[str]:
    if report.findings:
        return [str(finding) for finding in report.findings]
    if not any(result.process == process for result in report.results):
        return [f"{process} has no test case (add one under tests/)"]
    return [
        f"{result.file}:{result.line} {result.name}: {problem}"
        for result in report.results
        for problem in result.problems
    ]


def main() -> int:
    """Run the request and print its problems as a JSON list."""
    request = orjson.loads(sys.stdin.buffer.read())
    tests = {path: base64.b64decode(content) for path, content in request["files"].items()}
    limits = Limits.model_validate(request["limits"])
    registry = discover_lazily(expressions=create_engine("process", limits))
    problems = [
        problem
        for package in request["packages"]
        for problem in find_problems(package.encode(), tests, request["checks"], registry, limits)
    ]
    sys.stdout.buffer.write(orjson.dumps(list(dict.fromkeys(problems))))
    return 0


if __name__ == "__main__":
    sys.exit(main())

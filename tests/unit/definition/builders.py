"""Builders of minimal processes for validation tests."""

from molecule.component.registry import Registry, discover
from molecule.config import Limits
from molecule.definition.process.model import ProcessDefinition
from molecule.definition.process.parser import ParseResult, parse_process
from molecule.model.errors import Finding

REGISTRY: Registry = discover(extensions=False)
CONNECTIONS = {"desk": "http", "warehouse": "sql", "inbox": "file", "key": "data"}


def parse(text: str, limits: Limits | None = None) -> ParseResult:
    """Parse a process in a repository that has four connections and one table."""
    return parse_process(
        text.encode(),
        "p.yaml",
        REGISTRY,
        limits or Limits(),
        connections=CONNECTIONS,
        tables={"airlines"},
    )


def with_steps(steps: str, options: str = "{}") -> ParseResult:
    """Parse a process with these steps, which start on line 5."""
    return parse(f"molecule: 2\nprocess: p\noptions: {options}\nsteps:\n{steps}\n")


def assert_valid(parsed: ParseResult) -> ProcessDefinition:
    """Return the definition, asserting that it has no findings."""
    assert parsed.findings == ()
    assert parsed.definition is not None
    return parsed.definition


def format_findings(findings: tuple[Finding, ...]) -> list[str]:
    """Return the findings as the user sees them."""
    return [str(finding) for finding in findings]

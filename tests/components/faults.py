"""Collect the validation errors of a single step."""

from collections.abc import Mapping

from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from tests.components.builders import REGISTRY


def faults_of(step: str, connections: Mapping[str, str] | None = None) -> list[str]:
    """Return the formatted findings of a process that has only this step.

    `connections` maps connection names to connector types. If it is None, they are not checked.
    """
    text = f"molecule: 2\nprocess: p\nsteps: [{step}]\n"
    parsed = parse_process(text.encode(), "p.yaml", REGISTRY, Limits(), connections=connections)
    return [str(finding) for finding in parsed.findings]

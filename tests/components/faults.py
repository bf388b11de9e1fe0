"""What is found wrong in one step."""

from collections.abc import Mapping

from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from tests.components.calls import REGISTRY


def faults_of(step: str, connections: Mapping[str, str] | None = None) -> list[str]:
    """The findings of a process with this one step, as people read them.

    `connections` are the connectors of those that there are, by name; None: nobody looks.
    """
    text = f"molecule: 1\nprocess: p\nsteps: [{step}]\n"
    parsed = parse_process(text.encode(), "p.yaml", REGISTRY, Limits(), connections=connections)
    return [str(finding) for finding in parsed.findings]

"""Keep an upgrade from failing the lint of an unchanged process."""

from collections.abc import Callable
from typing import Final

from molecule.definition.process.model import ProcessDefinition
from molecule.definition.syntax.findings import Findings

Report = Callable[[tuple[int, int], str, str, str, str], None]

_SPLITTING_SINCE_0_7: Final = frozenset(
    {"delta.read", "edi.receive", "hubspot.associations", "iceberg.read", "queue.get", "xml.split"}
)
"""The steps that the lint of release 0.6.0 took to output one document."""


def about_lists(definition: ProcessDefinition, findings: Findings) -> Report:
    """Return the way to report a mistake that depends on a step receiving several documents."""
    is_released = _SPLITTING_SINCE_0_7.isdisjoint(definition.types_used())
    return findings.warn if is_released else findings.advise

"""Run a list step on values. The documents get the ids 0, 1, 2 and so on."""

from collections.abc import Mapping
from typing import Any

from molecule.model.document import Document
from molecule.model.naming.ids import DocumentId
from tests.components.builders import a_context, a_step


def outputs(
    config: str, *values: Any, tables: Mapping[str, str] | None = None
) -> list[tuple[str, Any]]:
    """Return the id and value of each output document."""
    documents = [Document(DocumentId(str(at)), value) for at, value in enumerate(values)]
    emitted = a_step(config).component.process_list(documents, a_context(tables=tables))
    return [(emit.document.id, emit.document.value) for emit in emitted]


def values(config: str, *given: Any, tables: Mapping[str, str] | None = None) -> list[Any]:
    """Return the value of each output document."""
    return [value for _, value in outputs(config, *given, tables=tables)]

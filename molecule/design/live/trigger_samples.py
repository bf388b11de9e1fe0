"""Read the first documents that a draft's trigger would submit, without consuming them."""

import asyncio
from typing import Any, Final

from molecule.component import structure
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.design import draft_runs, linting, sample_types
from molecule.design.bounded_samples import Budget, Sample
from molecule.design.live import request_preview
from molecule.design.live.connections import DraftConnections
from molecule.design.live.recording import BYTES_MAX
from molecule.design.task_input import TaskInput
from molecule.model.errors import InvalidInput
from molecule.model.types.field_types import NO_TYPES
from molecule.triggers.sampling import SampledTrigger

_DOCUMENTS_MAX: Final = 20


async def read(task: TaskInput, connections: DraftConnections) -> dict[str, Any]:
    """Return the sample, or why there is none. Raises `InvalidInput` for other kinds of trigger."""
    view: dict[str, Any] = {"findings": [], "error": None, "documents": [], "trigger": None}
    view |= {"source": "", "notes": [], "destinations": []}
    repository = await asyncio.to_thread(task.repository)
    if repository.findings:
        return view | {"findings": linting.views(repository.findings)}
    trigger = draft_runs.definition_of(repository, task.arguments["process"]).trigger
    if not isinstance(trigger.component, SampledTrigger) or trigger.connection is None:
        raise InvalidInput(
            f"a {trigger.type} trigger cannot be read without consuming its input: add a sample "
            "file or paste a document instead"
        )
    connection = await connections.resolve(trigger.connection)
    view["destinations"] = request_preview.destinations_of([connection])
    try:
        client = await connections.client(trigger.connection)
        found = await trigger.component.sample(client, _DOCUMENTS_MAX)
    except Exception as error:  # noqa: BLE001 - a connector's library may raise anything
        return view | {"error": draft_runs.failure_view(connections.failure(error))}
    sample = Sample(Budget(BYTES_MAX), _DOCUMENTS_MAX)
    for document in found.documents:
        sample.add(sample_types.encoded(connections.redact(document.value)))
    if not sample.values:
        message = f"the first record of {found.source} exceeds {BYTES_MAX // 1024} KiB"
        return view | {"error": {"code": "sample_too_large", "message": message, "step": ""}}
    if trigger.capabilities.has_columns:
        row = found.documents[0]
        view["structure"] = connections.redact(structure.of_columns(row.value, row.types))
    types = sample_types.shared_by((each.value, each.types) for each in found.documents)
    facts = found.documents[0].properties[TRIGGER_PROPERTY]
    return view | {
        "documents": sample.values,
        "input_types": connections.redact(types),
        "trigger": sample_types.encoded(facts),
        "trigger_types": sample_types.shared_by([(facts, NO_TYPES)]),
        "source": found.source,
        "notes": connections.redact(list(found.problems)),
    }

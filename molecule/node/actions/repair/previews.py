"""Have a worker run a stored version without sending its writes."""

from collections.abc import Mapping
from typing import Any, Final

import structlog

from molecule.model.codec import lossless_json
from molecule.model.design_tasks import Task
from molecule.model.errors import Unavailable
from molecule.node.actions.repair.sources import Owner, RepairSources
from molecule.node.documents.package_cache import StoredPackages
from molecule.wire.v1 import worker_pb2 as w

_log = structlog.get_logger()

INPUT_BYTES_MAX: Final = 16 * 1024 * 1024


async def ask(  # noqa: PLR0917
    sources: RepairSources,
    owner: Owner,
    version: str,
    name: Task,
    arguments: Mapping[str, Any],
    files: Mapping[str, bytes],
) -> dict[str, Any] | str:
    """Return the result of a task, or the reason why the worker has none."""
    environment, process = owner
    stored = StoredPackages(state=sources.state, store=sources.store, payloads=sources.payloads)
    baseline = {
        "baseline/package": await stored.read(f"version/{process}/{version}", "package"),
        "baseline/settings": await stored.read(f"environment/{environment}", "settings"),
    }
    task = w.DesignTask(
        name=name,
        arguments=lossless_json.dumps(arguments),
        files={**baseline, **files},
        deployed=w.Deployed(environment=environment),
    )
    reply = await sources.ask_worker(w.WorkerRequest(design=task))
    if reply.code == Unavailable.code:
        raise Unavailable(reply.message)
    if reply.code:
        _log.warning("rows_not_compared", process=process, reason=reply.message)
        return f"a worker could not run the process ({reply.code})"
    return dict(lossless_json.loads_stored(reply.design))

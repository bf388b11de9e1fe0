"""Run design tasks on two threads of a worker.

Tasks that call real systems wait for them on the worker's event loop, which owns the credentials.

Invariant: however many people are editing, files are never parsed or run on that event loop, and a
slow task never delays those that an editor waits for as the user types.
"""

import asyncio
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Final

import orjson

from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.design import (
    applications,
    catalog,
    draft_runs,
    evaluation,
    execution_cases,
    file_preview,
    imported_connectors,
    linting,
    replay_cases,
    schedule_preview,
    site_settings,
    templates,
    usable_connections,
)
from molecule.design.live import (
    connection_checks,
    connections,
    step_runs,
    sync_checks,
    sync_plans,
    sync_sides,
    trigger_samples,
)
from molecule.design.live.connections import LiveHandler, LiveServices
from molecule.design.schemas import handlers as schemas
from molecule.design.task_input import TaskInput
from molecule.formats.schemas.json_schema import Schema
from molecule.model.codec import lossless_json
from molecule.model.design_tasks import REPLAY_TASKS, Task
from molecule.rehearsal.replay import input_previews, pages, watched_rows, write_previews
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import Services
from molecule.worker.node_client.link_client import link_reader
from molecule.worker.security.credential_store import Credentials
from molecule.worker.services.node_requests import deployed_of
from molecule.worker.services.plan_jobs import PlanJobs

_Handlers = Mapping[str, Callable[[TaskInput], Mapping[str, Any]]]


def _check_tool_input(task: TaskInput) -> dict[str, list[str]]:
    """Validate the arguments of an MCP tool call against the tool's schema."""
    return {"errors": Schema(task.arguments["schema"]).validation_errors(task.arguments["input"])}


def _import_boomi(task: TaskInput) -> Mapping[str, Any]:
    from molecule.design import boomi_import

    return boomi_import.translate(task)


_QUICK: Final[_Handlers] = {
    Task.LIST_COMPONENTS: catalog.list_components,
    Task.DESCRIBE_SITE_SETTINGS: site_settings.describe,
    Task.LINT: linting.lint,
    Task.EVALUATE: evaluation.evaluate,
    Task.CHECK_TOOL_INPUT: _check_tool_input,
}
_SLOW: Final[_Handlers] = {
    Task.PREVIEW_FILE: file_preview.preview,
    Task.PREVIEW_SCHEDULE: schedule_preview.preview,
    Task.LIST_IMPORTED: imported_connectors.list_operations,
    Task.LIST_USABLE_CONNECTIONS: usable_connections.describe,
    Task.IMPORT_CONNECTOR: imported_connectors.import_connector,
    Task.LIST_APPLICATIONS: applications.list_shipped,
    Task.ADD_APPLICATION: applications.add,
    Task.DESCRIBE_TEMPLATE: templates.describe,
    Task.RENDER_TEMPLATE: templates.render,
    Task.IMPORT_BOOMI: _import_boomi,
    Task.DESCRIBE_SCHEMAS: schemas.describe,
    Task.IMPORT_SCHEMA: schemas.import_schema,
    Task.RUN_DRAFT: draft_runs.run,
    Task.TEST_DRAFT: draft_runs.run_tests,
    Task.DESCRIBE_CONNECTION: connection_checks.describe,
    Task.CHECK_SITE_SETTINGS: site_settings.check,
    Task.LIST_SITE_DESTINATIONS: site_settings.list_destinations,
    Task.BUILD_TEST_CASE: execution_cases.build,
}
_LIVE: Final[Mapping[str, LiveHandler]] = {
    Task.CHECK_CONNECTION: connection_checks.check,
    Task.REDEEM_CODE: connection_checks.redeem_code,
    Task.RUN_STEP: step_runs.run,
    Task.SEND_STEP: step_runs.send,
    Task.READ_TRIGGER: trigger_samples.read,
    Task.READ_SYNC_SIDE: sync_sides.sample,
    Task.CHECK_SYNC: sync_checks.check,
}
_QUICK_THREAD: Final = ThreadPoolExecutor(1, thread_name_prefix="design-quick")
_SLOW_THREAD: Final = ThreadPoolExecutor(1, thread_name_prefix="design-slow")


async def run_in_worker(
    services: Services,
    task: w.DesignTask,
    registry: Registry,
    limits: Limits,
    *,
    plans: PlanJobs | None = None,
) -> w.WorkerReply:
    """Run a task with a worker's credentials and its link to the node."""
    if task.name == Task.PREVIEW_WRITES:
        return _reply(await write_previews.run(task, services, registry))
    if task.name == Task.PREVIEW_INPUTS:
        return _reply(await input_previews.run(task, services, registry))
    if task.name == Task.CHECK_WATCHED_ROWS:
        return _reply(await watched_rows.run(task, services, registry))
    if task.name in REPLAY_TASKS:
        replay = pages.run if task.name == Task.REPLAY else replay_cases.build
        return _reply(await replay(task, services, registry))
    live = LiveServices(services.packages.credentials, services.overrides)
    if task.name == Task.PLAN_SYNC_DRAFT and plans is not None:
        given = await asyncio.to_thread(_input, task, registry, limits)
        draft = connections.DraftConnections(given, live)
        links = link_reader(services.calls, draft.environment, given.arguments["process"])
        return _reply(await sync_plans.poll(given, draft, links, plans))
    return await run(task, registry, limits, live)


async def run(
    task: w.DesignTask, registry: Registry, limits: Limits, services: LiveServices | None = None
) -> w.WorkerReply:
    """Run a task. Cancelling the call drops a task that has not started."""
    if task.name in _LIVE:
        given = await asyncio.to_thread(_input, task, registry, limits)
        async with connections.opened(given, services or LiveServices(Credentials())) as opened:
            result = await _LIVE[task.name](given, opened)
        return _reply(result)
    thread = _QUICK_THREAD if task.name in _QUICK else _SLOW_THREAD
    loop = asyncio.get_running_loop()
    return await loop.run_in_executor(thread, _perform, task, registry, limits)


def _perform(task: w.DesignTask, registry: Registry, limits: Limits) -> w.WorkerReply:
    handle = _QUICK.get(task.name) or _SLOW[task.name]
    return _reply(handle(_input(task, registry, limits)))


def _input(task: w.DesignTask, registry: Registry, limits: Limits) -> TaskInput:
    arguments = lossless_json.loads_stored(task.arguments)
    return TaskInput(arguments, dict(task.files), deployed_of(task), registry, limits)


def _reply(result: Mapping[str, Any]) -> w.WorkerReply:
    return w.WorkerReply(design=lossless_json.dumps(result, option=orjson.OPT_NON_STR_KEYS))

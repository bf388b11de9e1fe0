"""Run an operator's actions on a sync as executions of its process, and read their results."""

import asyncio
from collections.abc import Callable, Mapping
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState, Deployment
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.errors import Conflict, InvalidInput, NotFound
from molecule.model.naming.ids import DocumentId, ExecutionId
from molecule.model.operations import syncs
from molecule.model.operations.syncs import SyncArguments
from molecule.model.responses.data_movement.sync_views import report_view, undo_view
from molecule.model.runtime.execution_states import ACTIVE, ExecutionState
from molecule.model.runtime.versions.version_traits import SYNCS
from molecule.model.sync.answers import Answer, answered, check_count
from molecule.model.sync.commands import API_PROPERTIES, SURVEY_KEY, Action
from molecule.model.sync.links import SIDE_NAMES, State
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.node.queries.executions.lookup import ExecutionQueries
from molecule.node.queries.sync_links import link_reader
from molecule.node.queries.syncs import find_sync, record_types
from molecule.node.replication.replica import Replica
from molecule.node.submission.submitter import Submitter
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import door_pb2 as d

_WAIT_S: Final = 2.0
_ACTIONS: Final = {
    syncs.PLAN_SYNC: Action.PLAN,
    syncs.COMPARE_SYNC: Action.COMPARE,
    syncs.FIX_SYNC: Action.FIX,
    syncs.START_SYNC: Action.START,
    syncs.APPROVE_SYNC: Action.APPROVE,
    syncs.RESOLVE_SYNC: Action.ANSWER,
    syncs.RESOLVE_MANY_SYNC: Action.ANSWER_MANY,
    syncs.PLAN_UNDO_SYNC: Action.PLAN_UNDO,
    syncs.UNDO_SYNC: Action.UNDO,
}
_UNDOS: Final = (Action.PLAN_UNDO, Action.UNDO)
_SURVEYS: Final = (Action.PLAN, Action.COMPARE, Action.PLAN_UNDO)
_HELD: Final = (State.HELD_UPDATE, State.HELD_DELETE)
_NO_REPORT: Final = "the execution's result has no report, because it was purged or replaced"
_NOT_REPEATED: Final = (
    "the execution was interrupted, and did not repeat the decision because the records may have "
    "changed; check them, and decide again if they still wait"
)


class SyncActions:
    """Submits executions that start at the `sync` step, in the caller's name."""

    def __init__(
        self, replica: Replica, submitter: Submitter, store: StateStore, payloads: PayloadStore
    ) -> None:
        self._replica, self._submitter = replica, submitter
        self._store, self._payloads = store, payloads
        self._state: Callable[[], ClusterState] = lambda: replica.state
        self._executions = ExecutionQueries(state=self._state, store=store, page_size_max=1)

    @handles_action(syncs.PLAN_SYNC)
    @handles_action(syncs.COMPARE_SYNC)
    @handles_action(syncs.FIX_SYNC)
    @handles_action(syncs.START_SYNC)
    @handles_action(syncs.APPROVE_SYNC)
    @handles_action(syncs.RESOLVE_SYNC)
    @handles_action(syncs.RESOLVE_MANY_SYNC)
    @handles_action(syncs.PLAN_UNDO_SYNC)
    @handles_action(syncs.UNDO_SYNC)
    async def _submit(self, call: ActionCall[SyncArguments]) -> View:
        state, arguments, action = self._state(), call.arguments, _ACTIONS[call.operation]
        records = (arguments.get("record", ""), *arguments.get("overwrites", ()))
        selected = (one["record"] for one in arguments.get("selected", ()))
        sync = find_sync(state, call.name, *records, *selected)
        if action in _UNDOS:
            _check_undo(arguments)
        traits = state.versions[sync.process, sync.version].traits
        command = {name: one for name, one in arguments.items() if name not in ("key", "reason")}
        command["action"] = action.value
        request = d.SubmitRequest(
            environment=sync.environment, process=sync.process, version=sync.version
        )
        document = Document(DocumentId("0"), command, properties=API_PROPERTIES)
        request.submissions.add(
            idempotency_key=arguments["key"],
            input=payload.encode_documents([document]),
            begins_at=next(one.removeprefix(SYNCS) for one in traits if one.startswith(SYNCS)),
            concurrency_key=SURVEY_KEY if action in _SURVEYS else "",
        )
        if action is Action.ANSWER and arguments["key"] not in state.keys:
            await self._check_answer(sync.environment, sync.process, arguments)
        if action is Action.ANSWER_MANY and arguments["key"] not in state.keys:
            await self._check_many(sync, arguments)
        (result,), _ = await self._submitter.submit(call.actor, request, within_s=call.within_s)
        if result.refusal is not None:
            raise result.refusal
        await call.wait_until_visible()
        return _run_view(result.execution, ExecutionState.PENDING)

    async def _check_answer(self, environment: str, process: str, given: SyncArguments) -> None:
        """Refuse a mistaken answer at once, so that it leaves no failed execution."""
        store, side = link_reader(self._state, environment, process), given["side"]
        (link,) = await store.links(given["record"], SIDE_NAMES.index(side), [given["id"]])
        if link is None:
            raise NotFound(f"{given['record']} has no record with this ID at the {side}")
        answered(link, Answer(given["answer"]), given.get("candidate", ""))

    async def _check_many(self, sync: Deployment, given: SyncArguments) -> None:
        state = self._state()
        if ("selected" in given) == ("state" in given):
            raise InvalidInput("state: give either `state` or `selected`", field="state")
        if "selected" in given:
            return
        if "max" not in given:
            raise InvalidInput("max: give the number of records that you reviewed", field="max")
        wanted, store = (
            State(given["state"]),
            link_reader(self._state, sync.environment, sync.process),
        )
        if wanted in _HELD and given["answer"] in (Answer.APPROVE, Answer.DELETE):
            raise InvalidInput(
                "state: for all held changes, use `molecule sync approve`", field="state"
            )
        records = [given["record"]] if given.get("record") else record_types(state, sync)
        counts = [await store.counts(record) for record in records]
        if not (count := sum(one.get(wanted, 0) for one in counts)):
            raise Conflict(f"no record is {wanted} now")
        check_count(wanted, count, given["max"])

    @handles_read(syncs.GET_SYNC_RUN)
    async def _run(self, name: str, query: Mapping[str, str]) -> View:
        find_sync(self._state(), name)
        if not (execution := query.get("execution", "")):
            raise InvalidInput("execution: is required", field="execution")
        active = self._state().executions.get(ExecutionId(execution))
        if active is not None and active.state in ACTIVE:
            with self._replica.waiter(execution) as settled:
                await asyncio.wait([settled], timeout=_WAIT_S)
        stored = await self._executions.get(execution, {})
        if f"{stored['environment']}/{stored['process']}" != name:
            raise NotFound(f"{name} has no execution {execution}")
        state = ExecutionState(stored["state"])
        view = _run_view(execution, state)
        if state in ACTIVE:
            return view
        if state is not ExecutionState.COMPLETED:
            return {**view, "error": stored.get("error") or f"the execution is {state}"}
        if stored.get("dead_letters"):
            return {**view, "error": "the execution has left a dead letter"}
        row = await self._store.payload(execution, "result")
        documents = payload.decode_documents(await self._payloads.read_row(row)) if row else ()
        output = (documents[0].fields if documents else None) or {}
        return {**view, **outcome(output, is_survey=stored["concurrency_key"] == SURVEY_KEY)}


def _check_undo(given: SyncArguments) -> None:
    if "execution" not in given and "since_ms" not in given:
        raise InvalidInput("execution: give the run to undo, or `since_ms`", field="execution")
    if given.get("until_ms", 2**62) < given.get("since_ms", 0):
        raise InvalidInput("until_ms: must not be before `since_ms`", field="until_ms")
    if "id" in given and not (given.get("record") and given.get("side")):
        raise InvalidInput("id: needs `record` and `side`", field="id")


def outcome(output: View, *, is_survey: bool) -> View:
    """Return the `reports` or the `error` of an action whose execution has completed."""
    if output.get("action") in (Action.POLL, Action.CHECK):
        return {"error": _NOT_REPEATED}
    if output.get("action") in (Action.ANSWER, Action.ANSWER_MANY):
        return {"answers": [one["answers"] for one in output["records"] if "answers" in one]}
    if output.get("action") in _UNDOS:
        return {"undo": list(map(undo_view, output["records"]))}
    try:
        reports = [report_view(one["report"], one["summary"]) for one in output["records"]]
    except LookupError, TypeError:
        reports = []
    # An empty list of reports would read as "no differences".
    return {"error": _NO_REPORT} if is_survey and not reports else {"reports": reports}


def _run_view(execution: str, state: ExecutionState) -> View:
    return {
        "execution": execution,
        "state": state.value,
        "finished": state not in ACTIVE,
        "error": "",
        "reports": [],
    }

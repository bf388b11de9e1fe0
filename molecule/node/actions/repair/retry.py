"""Complete a request to retry an execution.

A retry runs the input again. If that would repeat a `once` effect, it continues at the failed step.
"""

from molecule.model.errors import KeyConflict, NotFound
from molecule.model.runtime.execution_states import TERMINAL, ExecutionState
from molecule.node.actions.repair.planning import RETRY, Planning, refusal
from molecule.repair import planner
from molecule.repair.facts import RepairRequest, Way
from molecule.wire.v1 import door_pb2 as d


async def fill_retry(planning: Planning, request: d.SubmitRequest, known: str = "") -> str:
    """Fill in the request, or return the execution that already does its work.

    `known` is the execution that was accepted with the request's idempotency key, if any.
    """
    name = request.retry_of
    view = await planning.finished(name)
    if known:
        first = await planning.sources.view(known)
        if first is None or first["origin"] == view["origin"]:
            return known
        raise KeyConflict(f"the idempotency key was used for execution {known}: choose another")
    latest = await planning.latest(view)
    is_repaired = latest["state"] == ExecutionState.COMPLETED != view["state"]
    if is_repaired or latest["state"] not in TERMINAL:
        return str(latest["id"])
    wanted = RepairRequest(ways=RETRY, may_overwrite=request.may_overwrite)
    subject, plan = await planning.execution(latest, wanted, request.version)
    if plan.way is Way.NOTHING and plan.execution:
        return plan.execution
    if await planning.sources.store.payload(latest["id"], "input") is None:
        raise NotFound(f"the input of {name} is no longer stored")
    if plan.way is Way.RESUME and subject.case.is_load:
        # The operator may have corrected the source, and expects it to be read again.
        rerun = planner.plan(subject.case, RepairRequest(ways=(Way.RERUN,)))
        advice = f". To continue with the rows it read: molecule execution resume {latest['id']}"
        raise refusal(f"{name} cannot be retried", rerun, advice)
    if plan.way not in RETRY:
        raise refusal(f"{name} cannot be retried", plan)
    await planning.commands.fill(request, subject, plan)
    return ""

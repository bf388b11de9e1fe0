"""Pause at a site what is paused at the hub, before a process that is new there can start."""

from collections.abc import Awaitable, Callable, Iterator, Mapping
from typing import NamedTuple

from molecule.cluster.state.cluster_state import ClusterState
from molecule.hybrid.orders import delivery
from molecule.hybrid.orders.records import Order, order_of
from molecule.hybrid.routing import CallRouter
from molecule.model.errors import MoleculeError
from molecule.model.hybrid.deployment import (
    PROBLEM_LENGTH_MAX,
    Active,
    ChangeReply,
    DeployRequest,
    Problem,
)
from molecule.model.operations.connections import OVERRIDE_CONNECTION
from molecule.model.operations.processes import PAUSE_PROCESS
from molecule.model.operations.tables_queues_triggers import PAUSE_TRIGGER
from molecule.node.moves import unknown_pauses


class FirstOrder(NamedTuple):
    """An order that a site must have before the trigger of `process` starts."""

    process: str
    order: Order


def needed(
    state: ClusterState,
    environment: str,
    desired: Mapping[str, Active],
    actual: Mapping[str, Active],
) -> Iterator[FirstOrder]:
    """Yield the hub's pauses for the processes that a deployment adds or turns on at a site."""
    lost = unknown_pauses.pauses(state, environment)
    for each in state.deployed_in(environment):
        process, wanted, present = each.process, desired.get(each.process), actual.get(each.process)
        if wanted is None or (present and (present.trigger_on or not wanted.trigger_on)):
            continue
        if pause := each.pause or lost.get(("process", process)):
            # Nothing runs yet, so a pause does all that a freeze or a stop would.
            order = order_of(
                environment, PAUSE_PROCESS, process, {"environment": environment}, pause
            )
            yield FirstOrder(process, order)
        version = state.versions[process, each.version]
        trigger = state.controls.triggers.get((environment, process)) or lost.get(
            ("trigger", process)
        )
        if trigger and (version.has_trigger or version.listener):
            name = f"{environment}/{process}"
            yield FirstOrder(process, order_of(environment, PAUSE_TRIGGER, name, {}, trigger))
        for gate in version.gates:
            connection = state.connections.get((environment, gate.connection))
            own = connection.overrides.get("pause") if connection else None
            if override := own or lost.get(("connection", gate.connection)):
                name = f"{environment}/{gate.connection}"
                order = order_of(
                    environment, OVERRIDE_CONNECTION, name, {"lever": "pause"}, override
                )
                yield FirstOrder(process, order)


async def deploy_paused(
    calls: CallRouter,
    site: str,
    request: DeployRequest,
    pauses: list[FirstOrder],
    deploy: Callable[[DeployRequest], Awaitable[ChangeReply]],
) -> ChangeReply:
    """Deploy with the affected triggers off, apply the pauses, and then turn the triggers on.

    A site can only pause what it has. After an interruption, the triggers are still off, so the
    next attempt needs the same pauses.
    """
    paused, triggers = {pause.process for pause in pauses}, request.settings["triggers"]
    others = {name: is_on for name, is_on in triggers.items() if name not in paused}
    settings = {**request.settings, "triggers": others}
    reply = await deploy(request.model_copy(update={"settings": settings}))
    if reply.problem is not None:
        return reply
    for pause in pauses:
        try:
            await delivery.send(calls, site, pause.order)
        except MoleculeError as error:
            message = (
                f"{pause.order.name} is paused at the hub but could not be paused at the site, so "
                f"the trigger of {pause.process} stays off until you resume it: {error.message}"
            )[:PROBLEM_LENGTH_MAX]
            return ChangeReply(problem=Problem(code=error.code, message=message, is_temporary=True))
    return reply if others == triggers else await deploy(request)

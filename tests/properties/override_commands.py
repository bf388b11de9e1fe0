"""Generate override and bulk commands; `invariants/override_checks.py` checks the state."""

from typing import Any

from molecule.cluster.handlers.administration import bulk_commands
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.naming.ids import ProcessName
from molecule.wire.v1 import commands_pb2 as wire
from tests.properties.setup_commands import ENVIRONMENT, PROCESSES

_TRIGGERED = "files"


def begin(state: ClusterState, a: int, b: int, _c: int, _d: int) -> dict[str, Any]:
    """Start a bulk action on some executions, of which some have finished."""
    live = sorted(state.executions)[a % 4 :][: 1 + b]
    action = ("cancel", "release", "fail")[a % 3]
    result = wire.BeginBulk(bulk=f"b{state.index}", action=action, items=["e0", *live])
    return {"begin_bulk": result}


def work(state: ClusterState, a: int, b: int, c: int, _d: int) -> dict[str, Any]:
    """Process the next items as a leader that may be stale, possibly repeating some."""
    running = bulk_commands.running(state)
    one = running[a % len(running)] if running else None
    items = (
        (one.items[:2] if c % 5 == 4 else bulk_commands.open_items(one, 1 + b % 3))
        if one
        else ["e0"]
    )
    steps = []
    for item in items:
        kind: dict[str, Any] = {"cancel_execution": wire.CancelExecution(execution=item)}
        if one and one.action == "release":
            kind = {"release_parked": wire.ReleaseParked(execution=item)}
        elif one and one.action == "fail":
            kind = {"fail_parked": wire.FailParked(execution=item)}
        steps.append(wire.BulkStep(item=item, command=wire.Command(version=1, **kind)))
    name = one.id if one else "none"
    return {"work_bulk": wire.WorkBulk(epoch=state.epoch - (c % 8 == 7), bulk=name, steps=steps)}


def stop(state: ClusterState, a: int, _b: int, _c: int, _d: int) -> dict[str, Any]:
    """Stop a bulk action."""
    known = list(state.controls.bulks)
    return {"stop_bulk": wire.StopBulk(bulk=known[a % len(known)] if known else "none")}


def trigger(state: ClusterState, a: int, b: int, c: int, _d: int) -> dict[str, Any]:
    """Pause, fire or rewind a trigger."""
    if a % 3:
        paused = not state.controls.triggers
        result = wire.PauseTrigger(environment=ENVIRONMENT, process=_TRIGGERED, paused=paused)
        return {"pause_trigger": result}
    order = wire.OrderTrigger(
        environment=ENVIRONMENT, process=_TRIGGERED, group=f"g{b % 2}", fire=c % 2 == 0, through=b
    )
    return {"order_trigger": order}


def queue(state: ClusterState, a: int, b: int, _c: int, _d: int) -> dict[str, Any]:
    """A queue is paused for a while, or purged."""
    if a % 4:
        paused = not state.controls.queues
        return {"pause_queue": wire.PauseQueue(environment=ENVIRONMENT, queue="p", paused=paused)}
    through = state.serial_last - b
    result = wire.PurgeQueue(environment=ENVIRONMENT, queue="p", through=through, items_max=1 + b)
    return {"purge_queue": result}


def maintain(state: ClusterState, a: int, b: int, _c: int, _d: int) -> dict[str, Any]:
    """Enter maintenance mode briefly, so that executions still get to run."""
    known = state.controls.maintenance
    if known is None:
        mode = ("accept", "refuse", "")[a % 3]
        return {"set_maintenance": wire.SetMaintenance(mode=mode, for_ms=1_000 * b)}
    if known.until_ms and a % 2:
        over = wire.EndMaintenance(epoch=state.epoch, until_ms=known.until_ms)
        return {"end_maintenance": over}
    return {"set_maintenance": wire.SetMaintenance()}


def override_process(state: ClusterState, a: int, b: int, c: int, _d: int) -> dict[str, Any]:
    """Freeze, stop or resume a process, sometimes cancelling its executions."""
    process = PROCESSES[a % len(PROCESSES)]
    known = state.deployments.get((ENVIRONMENT, ProcessName(process)))
    result = wire.PauseProcess(environment=ENVIRONMENT, process=process)
    if known is not None and known.pause is None:
        result = wire.PauseProcess(
            environment=ENVIRONMENT,
            process=process,
            paused=True,
            mode=("freeze", "stop", "")[b % 3],
            cancel=c % 2 == 0,
        )
    return {"pause_process": result}


def restore(state: ClusterState, a: int, b: int, c: int, _d: int) -> dict[str, Any]:
    """Restore from a backup (rarely), or release a held process."""
    held = [name for name, one in state.deployments.items() if one.held is not None]
    if not held:
        number = state.time_ms if a == b else state.generation.number
        return {"begin_generation": wire.BeginGeneration(generation=number, cause="restore")}
    result = wire.ReleaseProcess(
        environment=ENVIRONMENT,
        process=held[a % len(held)][1],
        assume=("done", "verify", "repeat")[b % 3],
        triggers=c % 3 > 0,
        verify_for_ms=(None, 0, 5_000)[a % 3],
    )
    return {"release_process": result}


def notification(state: ClusterState, a: int, b: int, c: int, _d: int) -> dict[str, Any]:
    """Enqueue a notification or record its delivery."""
    epoch, kept = state.epoch - (c % 8 == 7), sorted(state.controls.notices)
    if a % 2 or not kept:
        severity, ended = ("page", "ticket", "info")[b % 3], c % 3 == 0
        actual = wire.Notice(
            id=f"n{b}",
            kind="alert",
            severity=severity,
            state="resolved" if ended else "firing",
            at_ms=state.time_ms,
        )
        return {"tell_notices": wire.TellNotices(epoch=epoch, notices=[actual])}
    one = state.controls.notices[kept[b % len(kept)]].notice
    result = wire.RecordNotices.Told(id=one.id, route="r", state=one.state, at_ms=one.at_ms)
    done = [result] if c % 2 else []
    return {"record_notices": wire.RecordNotices(epoch=epoch, told=[result], done=done)}


def undeploy(state: ClusterState, a: int, b: int, _c: int, _d: int) -> dict[str, Any]:
    """Delete a process, deploy a deleted one again, or record a duplicate node."""
    for deleted in (item for item in state.deployments.values() if item.is_deleted):
        again = wire.ActivateVersion(
            environment=ENVIRONMENT,
            process=deleted.process,
            version=deleted.version,
            trigger_on=state.versions[deleted.process, deleted.version].has_trigger,
        )
        return {"activate_version": again}
    if b % 2:
        return {"note_duplicate_node": wire.NoteDuplicateNode(node=f"n{a % 4}", location="h:/d")}
    process = (*PROCESSES, _TRIGGERED)[a % (len(PROCESSES) + 1)]
    return {"delete_process": wire.DeleteProcess(environment=ENVIRONMENT, process=process)}


WRITERS = (
    *(begin, work, stop, trigger, queue, maintain, override_process, restore, notification),
    undeploy,
)
WEIGHTS = (2, 6, 1, 2, 2, 2, 2, 4, 2, 2)

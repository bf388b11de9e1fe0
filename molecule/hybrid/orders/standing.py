"""On a hub, compare the pauses that it has recorded with those of a site."""

from collections.abc import Container, Iterable, Iterator
from dataclasses import replace

from molecule.cluster.state.cluster_state import ClusterState, Pause
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.moves import dropped_sites
from molecule.hybrid.orders.records import (
    ORDERS,
    RENEWED_PAUSES,
    SITE_PAUSES,
    WITHDRAWN_PAUSES,
    Order,
    Subject,
    order_of,
    pause_of,
    record_name,
    site_of,
)
from molecule.hybrid.records import SITES
from molecule.model.operations.connections import OVERRIDE_CONNECTION
from molecule.model.operations.processes import FREEZE_PROCESS, PAUSE_PROCESS, STOP_PROCESS
from molecule.model.operations.tables_queues_triggers import PAUSE_TRIGGER
from molecule.node.access.records.site_attachment_records import ATTACHMENTS
from molecule.node.moves.unknown_pauses import UNKNOWN_PAUSES
from molecule.wire.v1 import commands_pb2 as c


def pauses(context: HybridContext, site: str, environment: str = "") -> dict[str, Order]:
    """Return the pauses that a site should have in one environment or in all, by record name."""
    state, orders = context.state(), {}
    for subject in _subjects(context, site, environment):
        name = record_name(site, subject)
        recorded = [pause] if (pause := pause_of(state, subject)) else []
        if own := state.access.get(SITE_PAUSES.name, name):
            recorded.append(Pause(own.changed_at_ms, own.actor, "paused for this site"))
        if recorded:
            renewal = context.records.all(RENEWED_PAUSES).get("/".join(subject), 0) if pause else 0
            latest = max(renewal, *(one.at_ms for one in recorded))
            withdrawal = state.access.get(WITHDRAWN_PAUSES.name, name)
            if withdrawal is None or withdrawal.changed_at_ms < latest:
                orders[name] = _order(subject, replace(recorded[0], at_ms=latest))
    return orders


def unknown_changes(
    context: HybridContext, site: str, reported: Iterable[Subject]
) -> list[c.AccessChange]:
    """Return the changes that store which of a site's pauses this hub does not remember giving."""
    records, state = context.records, context.state()
    names = {record_name(site, each) for each in reported if pause_of(state, each) is None}
    names -= records.all(SITE_PAUSES).keys()
    names -= {
        name
        for name, order in records.all(ORDERS).items()
        if not order.is_stale(state.generation.restored_at_ms)
    }
    stored = {name for name in records.all(UNKNOWN_PAUSES) if site_of(name) == site}
    return [
        *(UNKNOWN_PAUSES.put(name, value=True) for name in sorted(names - stored)),
        *map(UNKNOWN_PAUSES.delete, sorted(stored - names)),
    ]


def _subjects(context: HybridContext, site: str, only: str) -> Iterator[Subject]:
    records, state = context.records, context.state()
    if (known := records.all(SITES).get(site)) is None:
        return
    for environment, attachment in records.all(ATTACHMENTS).items():
        if only in ("", environment) and attachment.includes(site, known.labels):
            deployed = (each.process for each in state.deployed_in(environment))
            own = {name for name in deployed if state.runs_at(environment, name, site)}
            yield from _subjects_of(state, environment, own)
    for dropped in dropped_sites.of(records, only, site):
        yield from _subjects_of(state, dropped.environment, set(dropped.processes))


def _subjects_of(
    state: ClusterState, environment: str, processes: Container[str]
) -> Iterator[Subject]:
    for each in state.deployed_in(environment):
        if each.process in processes:
            version = state.versions[each.process, each.version]
            yield Subject(environment, "process", each.process)
            if version.has_trigger or version.listener:
                yield Subject(environment, "trigger", each.process)
            yield from (Subject(environment, "connection", one.connection) for one in version.gates)


def _order(subject: Subject, pause: Pause) -> Order:
    environment, noun, name = subject
    if noun == "process":
        operation = {"freeze": FREEZE_PROCESS, "stop": STOP_PROCESS}.get(pause.mode, PAUSE_PROCESS)
        return order_of(environment, operation, name, {"environment": environment}, pause)
    path = f"{environment}/{name}"
    if noun == "trigger":
        return order_of(environment, PAUSE_TRIGGER, path, {}, pause)
    return order_of(environment, OVERRIDE_CONNECTION, path, {"lever": "pause"}, pause)

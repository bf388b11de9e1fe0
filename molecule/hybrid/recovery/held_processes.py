"""Store what each held site runs, so that every voter of the hub plans moves from it."""

from collections.abc import Collection, Iterator

from molecule.cluster.rules import trigger_starts
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.access import VALUE_BYTES_MAX
from molecule.model.hybrid.recovery import Inventory
from molecule.node.access.records.record_store import RecordStore
from molecule.node.moves import held_sites
from molecule.node.moves.records import HELD_SITES, MOVED, HeldSite
from molecule.wire.v1 import commands_pb2 as c


def on_comparison(
    records: RecordStore,
    name: str,
    inventory: Inventory | None,
    sent: Collection[str] | None,
) -> Iterator[c.AccessChange]:
    """Yield the change of the record `ENVIRONMENT/SITE`.

    `inventory` is None if the site is not held, or cannot report its processes. When a hold starts,
    `sent` names the processes that the hub believed the site to have.
    """
    stored = records.get(HELD_SITES, name)
    if inventory is not None:
        processes = inventory.processes
        expected = sent if sent is not None else stored.left if stored else ()
        site = HeldSite(
            on=tuple(sorted(one for one, each in processes.items() if each.trigger_on)),
            off=tuple(sorted(one for one, each in processes.items() if not each.trigger_on)),
            held=tuple(sorted(inventory.held)),
            left=tuple(sorted(set(expected) - processes.keys())),
        )
        if site == stored:
            return
        if len((change := HELD_SITES.put(name, site)).value) <= VALUE_BYTES_MAX:
            yield change
            return
    if stored is not None:
        yield HELD_SITES.delete(name)


def on_new_hold(
    state: ClusterState, environment: str, inventory: Inventory, sent: Collection[str]
) -> Iterator[c.AccessChange]:
    """Yield the changes that hold the hub's own triggers which have since moved to the site.

    A hub that starts from a snapshot of its whole disk has no earlier sign that it went back.
    """
    for each in state.deployed_in(environment):
        at_site = inventory.processes.get(each.process)
        if (
            at_site
            and at_site.trigger_on
            and each.process not in sent
            and each.trigger_on
            and each.held is None
            and state.versions[each.process, each.version].has_trigger
            and state.runs_here(environment, each.process)
        ):
            yield c.AccessChange(
                kind=trigger_starts.RECORD_KIND,
                name=f"{environment}/{each.process}",
                value=trigger_starts.UNDECIDED.encode(),
            )


def on_adoption(records: RecordStore, environment: str, site: str) -> Iterator[c.AccessChange]:
    """Yield the change after which the hub asks an adopted site for no further hold."""
    name = f"{environment}/{site}"
    if (reported := records.get(HELD_SITES, name)) is None:
        return
    stored = records.get(MOVED, name) or {}
    if (moved := held_sites.adopted_moves(stored, reported)) != stored:
        yield MOVED.put(name, moved) if moved else MOVED.delete(name)

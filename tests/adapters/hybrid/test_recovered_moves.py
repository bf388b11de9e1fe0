"""What a restored or new hub plans and holds, given what its held sites really run."""

from types import SimpleNamespace

import pytest

from molecule.hybrid.orders import new_processes
from molecule.hybrid.recovery import adoption, guard, held_processes
from molecule.model.hybrid.deployment import Active, SyncRequest
from molecule.model.hybrid.recovery import InspectReply, Inventory
from molecule.node.moves.records import MOVED
from molecule.node.moves.site_holds import LEDGERS, Hold, Ledger
from molecule.node.moves.unknown_pauses import UNKNOWN_PAUSES
from tests.adapters.hybrid.test_moves import PATH, REMOTE, files, hub  # noqa: F401


async def hold(hub, site, pay=None, *, sent=(), held=()):  # noqa: F811
    """Hold a site. `pay` is the switch of its trigger, or None if it lacks the process."""
    processes = {} if pay is None else {"pay": Active(version="later", trigger_on=pay)}
    inventory = Inventory(processes=processes, held=held)
    await hub.commit(
        LEDGERS.put(f"{site}/dev", Ledger(hold=Hold(1, "", ()))),
        *held_processes.on_comparison(hub.records, f"dev/{site}", inventory, sent),
    )


async def overwrite(hub, *sites):  # noqa: F811
    plan = await hub.tenants.gate.moves.of_overwrite("dev")
    await hub.commit(*plan.records, *(LEDGERS.put(f"{site}/dev", Ledger()) for site in sites))
    return "\n".join(plan.sentences())


@pytest.fixture(params=[REMOTE, PATH])
async def url(hub, request):  # noqa: F811
    """Restore the hub to a time before the process moved from north to south."""
    await hub.attach("north", "south")
    await hub.apply_files(files(request.param, runs_at=["north"]))
    await hold(hub, "north", sent=["pay"])
    await hold(hub, "south", True)
    return request.param


@pytest.mark.usefixtures("url")
@pytest.mark.parametrize("order", [("north", "south"), ("south", "north")])
async def test_overwriting_one_site_after_the_other_holds_the_trigger(hub, order):  # noqa: F811
    assert "stay at south" in await overwrite(hub, order[0])
    await overwrite(hub, order[1])
    assert hub.held() == ["north"]


async def test_applying_what_the_sites_run_holds_nothing(hub, url):  # noqa: F811
    await hub.apply_files(files(url, runs_at=["south"]))
    assert hub.held() == []


async def test_a_process_that_left_for_an_unknown_cluster_is_held(hub):  # noqa: F811
    await hub.attach("north")
    await hub.apply_files(files())
    await hold(hub, "north", sent=["pay"])
    assert "stay at an unknown cluster" in await overwrite(hub, "north")
    assert hub.held() == ["north"]


async def test_a_process_that_was_added_during_the_hold_starts(hub):  # noqa: F811
    await hub.attach("north")
    await hold(hub, "north")
    await hub.apply_files(files())
    await overwrite(hub, "north")
    assert hub.held() == []


async def test_overwriting_the_switches_of_two_sites_holds_the_trigger(hub):  # noqa: F811
    await hub.attach("north", "south")
    await hub.apply_files(files(sites={"north": {"triggers": {"pay": True}}}, is_on=False))
    await hold(hub, "north", False)
    await hold(hub, "south", True)
    await overwrite(hub, "north", "south")
    assert hub.held() == ["north"]


async def test_attaching_a_site_that_runs_the_process_holds_nothing(hub):  # noqa: F811
    await hub.attach("north")
    await hub.apply_files(files())
    await hold(hub, "south", True)
    await hub.attach("south")
    assert hub.held() == []


@pytest.mark.parametrize(("site", "expected"), [("north", ["north"]), ("south", [])])
async def test_the_first_apply_of_a_new_hub_is_planned(hub, site, expected):  # noqa: F811
    await hub.attach("north", "south")
    await hold(hub, "south", True)
    await hub.apply_files(files(runs_at=[site]))
    assert hub.held() == expected


@pytest.mark.parametrize(
    ("pay", "held", "expected"),
    [(True, (), None), (None, (), None), (False, (), {"pay": 7}), (True, ("pay",), {"pay": 0})],
)
async def test_an_adopted_site_gets_no_new_hold(hub, pay, held, expected):  # noqa: F811
    await hub.commit(MOVED.put("dev/south", {"pay": 7}))
    await hold(hub, "south", pay, held=held)
    if changes := list(held_processes.on_adoption(hub.records, "dev", "south")):
        await hub.commit(*changes)
    assert hub.records.get(MOVED, "dev/south") == expected


async def test_a_site_that_cannot_report_its_processes_is_named(hub):  # noqa: F811
    await hub.attach("north")
    await hub.apply_files(files())
    await hub.commit(LEDGERS.put("north/dev", Ledger(hold=Hold(1, "", ()))))
    assert "cannot tell which processes run at north" in await overwrite(hub, "north")


@pytest.mark.parametrize("other", ["attached", "held", "hub", "none"])
async def test_an_export_is_applied_only_if_no_other_cluster_is_known(hub, other):  # noqa: F811
    await hub.attach("south", *{"attached": ["north"], "hub": ["hub"]}.get(other, []))
    await hold(hub, "south")
    if other == "held":
        await hold(hub, "north")
    message = adoption.needs_export(hub.node.state, "dev", "south", "of this").message
    assert "under `sites:` for south" in message
    assert ("-f FOLDER --prune" in message) == (other == "none")
    assert ("Do not apply the export itself" in message) == (other != "none")


@pytest.mark.parametrize("is_on", [True, False])
async def test_a_copied_hub_holds_the_trigger_that_a_site_has_taken_over(hub, monkeypatch, is_on):  # noqa: F811
    async def call(*_):
        processes = {"pay": Active(version="later", trigger_on=is_on)}
        return InspectReply(environments={"dev": Inventory(revision="a:7", processes=processes)})

    await hub.apply_files(files())
    monkeypatch.setattr(guard, "commit", lambda _, *changes: hub.commit(*changes))
    calls = SimpleNamespace(call=call)
    context = SimpleNamespace(state=lambda: hub.node.state, records=hub.records, calls=calls)
    await guard.RecoveryGuard(context, "north").screen(SyncRequest(environments={}), [])
    assert hub.held() == (["hub"] if is_on else [])


async def test_a_further_site_starts_with_the_pauses_that_the_hub_has_lost(hub):  # noqa: F811
    await hub.attach("north")
    await hub.apply_files(files())
    lost = ("dev/process/pay", "dev/trigger/pay", "dev/connection/bank", "other/connection/erp")
    await hub.commit(*(UNKNOWN_PAUSES.put(f"north/{one}", value=True) for one in lost))
    plan = await hub.tenants.gate.moves.of_clusters("dev", ["north", "south"])
    assert sum("will start paused at south" in one for one in plan.warnings) == 3
    desired = {"pay": Active(version="any", trigger_on=True)}
    orders = [one.order for one in new_processes.needed(hub.node.state, "dev", desired, {})]
    assert [(one.name, one.is_pause) for one in orders] == [
        (name, True) for name in ("pay", "dev/pay", "dev/bank")
    ]
    assert not list(new_processes.needed(hub.node.state, "dev", desired, desired))

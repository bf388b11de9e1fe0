"""What a hub sends to a site that is not finalized, lacks an extra, or has lost its progress."""

from types import SimpleNamespace
from unittest import mock

from molecule.access.policy import ADMIN
from molecule.cluster.state.cluster_state import RULES_VERSION
from molecule.hybrid.deployment import held_triggers, releases, rollout_stages
from molecule.hybrid.deployment.desired_state import AttachedEnvironment
from molecule.hybrid.deployment.site_sync import SiteSync
from molecule.model.hybrid import deployment
from molecule.model.hybrid.deployment import Abilities, EnvironmentStatus
from molecule.node.access.records.site_attachment_records import Attachment
from molecule.node.actions.administration.backup_restore import start_refusal
from tests.adapters.node.deployment_site import GREET, ORDERS, Site
from tests.adapters.node.one_node import WITHIN_S


async def synchronize(hub, abilities, versions):
    """Return the versions that the hub sends to a site with these, and what it observes."""
    sent = {}
    active = {name: {"version": each, "trigger_on": False} for name, each in versions.items()}

    async def call(_site, method, request, **_):
        if method is deployment.SYNC:
            status = EnvironmentStatus(abilities=abilities, processes=active)
            return deployment.SyncReply(environments={"dev": status})
        for folder in request.folders:
            sent.update(folder)
        return deployment.ChangeReply()

    context = SimpleNamespace(
        state=lambda: hub.node.state,
        sources=hub.sources,
        records=hub.records,
        config=SimpleNamespace(limits=hub.node.limits, link_url=""),
        calls=SimpleNamespace(call=call),
        bindings=mock.Mock(),
    )
    release, attachment = await releases.load(context, "dev"), Attachment(("plant",))
    rollout = rollout_stages.start(None, release.id, attachment, 0)
    environment = AttachedEnvironment("dev", attachment, {"plant": 0}, release, rollout)
    await SiteSync(context, SimpleNamespace(stamps=lambda *_: {}), "plant").run([environment])
    return sent, environment.observations["plant"]


async def test_a_fix_reaches_a_site_that_cannot_run_another_process(node):
    hub = Site(node)
    before = await hub.apply()
    after = await hub.apply(
        greet=GREET + "options: {runs_at: [plant]}", orders=ORDERS.replace("5s", "6s")
    )
    limited = Abilities(rules=RULES_VERSION, lacking={"greet": "it needs an extra"})
    assert (await synchronize(hub, limited, before))[0] == after | {"greet": before["greet"]}
    assert (await synchronize(hub, limited, {}))[0] == {"orders": after["orders"]}
    assert (await synchronize(hub, Abilities(rules=RULES_VERSION), before))[0] == after


async def test_a_process_that_has_lost_its_keys_cannot_start_from_now(node):
    site = Site(node)
    holds = held_triggers.holds(node.state, "lab", ["greet"])
    await site.records.commit(ADMIN, holds, within_s=WITHIN_S)
    scheduled = "  - {id: new, type: dedup, key: greeting}\ntrigger: {type: schedule, every: 1h}"
    await site.apply("lab", greet=GREET + scheduled)
    assert [each.process for each in held_triggers.undecided(node.state, "lab")] == ["greet"]
    assert "cannot start from now" in start_refusal(node.state, ("lab", "greet"), "done")
    assert start_refusal(node.state, ("lab", "greet"), "repeat") == ""

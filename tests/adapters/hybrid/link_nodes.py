"""Run the link's code over real TLS sockets, on in-memory replicas instead of clusters."""

import asyncio
import copy
import socket
from types import SimpleNamespace

from molecule.access.policy import ADMIN
from molecule.cli.local.cluster_folder import new_master_key
from molecule.config import Limits
from molecule.hybrid.link.records import ONLY, UPLINK_DETAILS
from molecule.hybrid.link.status import LinkStates
from molecule.hybrid.records import UPLINK, UPLINK_NAME
from molecule.hybrid.routing import CallRouter
from molecule.model.hybrid.link_call_types import HUB, LinkMessage, LinkMethod
from molecule.model.operations.declaration.base import ActionOperation
from molecule.model.settings.hub_address import host_and_port
from molecule.model.settings.hybrid_settings import HubSettings, SiteSettings
from molecule.model.settings.security_settings import SecuritySettings
from molecule.node.access.records.record_store import RecordStore
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.operation_handlers import find_handlers
from molecule.node.wiring import hybrid
from molecule.vault.vault import Vault
from tests.ports import free_port
from tests.unit.hybrid.events.replicas import EventReplica


class Caller(LinkMessage):
    caller: str
    answered_by: str


WHO = LinkMethod("test.who", LinkMessage, Caller)


async def until(condition):
    async with asyncio.timeout(30):
        while not condition():  # noqa: ASYNC110
            await asyncio.sleep(0.005)


async def listening(hub):
    def accepts():
        with socket.socket() as probe:
            return probe.connect_ex(host_and_port(hub.config.hub.address)) == 0

    await until(accepts)
    return hub


def details(site):
    return site.records.get(UPLINK_DETAILS, ONLY)


class LinkNode:
    """The only node of a hub or a site. It is also the feature's context."""

    def __init__(self, name, key_file, *, is_hub=False):
        if not key_file.exists():
            key_file.write_text(new_master_key())
        hub = HubSettings(address=f"127.0.0.1:{free_port()}") if is_hub else None
        self.config = SimpleNamespace(
            id=name,
            cluster=name,
            hub=hub,
            site=SiteSettings(),
            limits=Limits(),
            security=SecuritySettings(),
        )
        self.key_file, self.vault = key_file, Vault(f"file:{key_file}", node=name)
        self.replica, self.link_states = EventReplica(), LinkStates()
        self.forwarder, self.sources = self, SimpleNamespace(settings=self._settings)
        self.records = RecordStore(self.state, self, wall_ms)
        self.calls = CallRouter(
            node=name,
            leader=self.leader,
            is_leading=lambda: True,
            send_to_node=None,
            filter_site_error=lambda error: error,
        )
        self.calls.from_hub.serve(WHO, self._who)
        self.calls.from_sites.serve(WHO, self._who)
        self._feature = feature = hybrid.build_link(self)
        self._handlers = find_handlers(ActionOperation, feature.handlers)
        self._hub_tasks = [
            asyncio.create_task(loop()) for loop in (*feature.on_hub_voter, *feature.on_hub_leader)
        ]
        self._uplink_task, self._enrolment = None, None
        self.before_commit = lambda: None

    def state(self):
        return self.replica.state

    def leader(self):
        return self.config.id

    def voters(self):
        return [self.config.id]

    def epoch(self):
        return 1

    def uplink(self):
        return self.records.get(UPLINK, UPLINK_NAME)

    async def catch_up(self):
        if self.uplink() != self._enrolment:
            await self.go_offline()
            self.go_online()

    async def propose_with_retry(self, commands, **_options):
        self.before_commit()
        return SimpleNamespace(outcomes=self.replica.commit(*commands).outcomes)

    async def _settings(self, _environment):
        return b"{}"

    async def _who(self, caller, _request):
        return Caller(caller=caller, answered_by=self.config.id)

    async def act(self, action, name="", **arguments):
        call = SimpleNamespace(actor=ADMIN, name=name, arguments=arguments, within_s=30)
        return await self._handlers[action].method(call)

    async def token(self, site, *, lifetime_ms=60_000, renew=True, labels=None):
        options = {"labels": labels or {}, "lifetime_ms": lifetime_ms, "renew": renew}
        return (await self.act("add_site", site, **options))["token"]

    async def connect(self, **arguments):
        return await self.act("connect_site", **arguments)

    async def ask(self, peer=HUB):
        return await self.calls.call(peer, WHO, LinkMessage())

    def backup(self):
        return copy.deepcopy(self.state().access)

    def restore(self, backup):
        self.state().access = copy.deepcopy(backup)
        self._enrolment = self.uplink()

    def go_online(self):
        self._enrolment = self.uplink()
        self._uplink_task = asyncio.create_task(self._feature.on_site_leader[0]())

    async def go_offline(self):
        if self._uplink_task:
            self._uplink_task.cancel()
            await asyncio.wait([self._uplink_task])

    async def close(self):
        await self.go_offline()
        for task in self._hub_tasks:
            task.cancel()
        await asyncio.gather(*self._hub_tasks, return_exceptions=True)

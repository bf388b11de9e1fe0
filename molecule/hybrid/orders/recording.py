"""On a hub, store a pause or a resume for the sites that it has not reached."""

from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager
from typing import Final

import structlog

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.hybrid.fanout.opt_ins import READ_OPT_INS, OptInQuery
from molecule.hybrid.fanout.replies import name_list
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.orders.records import (
    DROPPED_ORDERS,
    INTERRUPTIONS,
    ORDERS,
    RENEWED_PAUSES,
    SITE_PAUSES,
    WITHDRAWN_PAUSES,
    Intent,
    Order,
    intent_of,
    pause_of,
    record_name,
)
from molecule.hybrid.relay import callers
from molecule.model.errors import MoleculeError, NotFound, Unavailable
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.hybrid.relay import CONTROL_SITE
from molecule.node.access.api_call import ApiCall
from molecule.node.access.audit import combined_requests
from molecule.node.access.roles import site_grants
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.moves.unknown_pauses import UNKNOWN_PAUSES
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_LISTED_MAX: Final = 100


class OrderRecorder:
    """Follows one request. Create it before sending the request, which dates the order."""

    def __init__(
        self, context: HybridContext, actor: Actor, call: ApiCall, resource: Resource
    ) -> None:
        self._context, self._actor, self._call, self._resource = context, actor, call, resource
        self._intent = intent_of(call.operation.name, call.name, call.arguments)
        self._is_for_one_site = bool(call.credentials.site)
        self._given_at_ms = wall_ms()
        self.deferred: list[str] = []
        """The sites that will get the order later."""
        self._has_only_deferred = False
        self._kept_paused: list[str] = []
        self._refusing: Sequence[str] = ()
        self._only_pausing: Sequence[str] = ()

    def auditing(self) -> AbstractContextManager[None]:
        """Audit the block's failed requests as pending, for the sites that will get the order."""
        return combined_requests.holding_failures(lambda site: site in self.deferred)

    async def record(self, outcomes: Mapping[str, MoleculeError | None]) -> None:
        """Store the order for the unreachable sites. None means that a site has applied it."""
        intent, context = self._intent, self._context
        if intent is None:
            return
        changes: list[c.AccessChange] = []
        for site, error in sorted(outcomes.items()):
            if site != HUB:
                changes += self._changes(intent, site, error)
                if self._settles_dropped_order(intent, site, error):
                    changes.append(DROPPED_ORDERS.delete(record_name(site, intent.subject)))
        if self.deferred or None in outcomes.values():
            changes += self._renewal(intent)
        try:
            if changes:
                await commit(context, *changes, by=self._actor)
        except MoleculeError as error:
            _log.warning("site_order_not_stored", sites=self.deferred, reason=error.message)
            self.deferred = []
        failed = sorted(site for site, error in outcomes.items() if error is not None)
        self._has_only_deferred = bool(failed) and failed == self.deferred
        self._refusing = await self._lacking(intent, "", self.deferred)
        relay = self._call.operation.relay
        if self._call.operation.name in INTERRUPTIONS and relay and relay.opt_in:
            others = [site for site in self.deferred if site not in self._refusing]
            self._only_pausing = await self._lacking(intent, relay.opt_in, others)

    def _renewal(self, intent: Intent) -> list[c.AccessChange]:
        context, name = self._context, "/".join(intent.subject)
        permission = self._call.operation.permission
        if self._is_for_one_site or not policy.allows(self._actor, permission, self._resource):
            return []
        if intent.is_pause and pause_of(context.state(), intent.subject):
            return [RENEWED_PAUSES.put(name, self._given_at_ms)]
        return [RENEWED_PAUSES.delete(name)] if name in context.records.all(RENEWED_PAUSES) else []

    async def _lacking(self, intent: Intent, opt_in: str, sites: Sequence[str]) -> Sequence[str]:
        """Return the sites whose last report shows a policy that refuses the order."""
        if not sites:
            return ()
        environment = intent.subject.environment
        query = OptInQuery(opt_in=opt_in, environment=environment, sites=tuple(sites))
        try:
            return (await self._context.calls.call_leader(READ_OPT_INS, query)).lacking
        except MoleculeError:
            return ()  # The alert still reports a refusal.

    def _settles_dropped_order(
        self, intent: Intent, site: str, error: MoleculeError | None
    ) -> bool:
        dropped = self._context.records.all(DROPPED_ORDERS).get(record_name(site, intent.subject))
        if dropped is None or error is None:
            return dropped is not None
        if isinstance(error, Unavailable) or self._order(site) is None:
            return False
        # A site may refuse every order, so the opposite order withdraws one even if it fails.
        return isinstance(error, NotFound) or dropped.order.is_pause != intent.is_pause

    def _changes(
        self, intent: Intent, site: str, error: MoleculeError | None
    ) -> list[c.AccessChange]:
        records, name = self._context.records, record_name(site, intent.subject)
        has_own_pause = name in records.all(SITE_PAUSES)
        if error is None:
            changes = [ORDERS.delete(name)] if name in records.all(ORDERS) else []
        elif not isinstance(error, Unavailable) or (order := self._order(site)) is None:
            return []
        elif has_own_pause and not intent.is_pause and not self._is_for_one_site:
            self._kept_paused.append(site)
            return []
        else:
            self.deferred.append(site)
            changes = [ORDERS.put(name, order)]
        for kind in (UNKNOWN_PAUSES, WITHDRAWN_PAUSES):
            if name in records.all(kind):
                changes.append(kind.delete(name))
        if intent.is_pause and self._is_for_one_site:
            changes.append(SITE_PAUSES.put(name, value=True))
        elif has_own_pause and not intent.is_pause:
            changes.append(SITE_PAUSES.delete(name))
        return changes

    def _order(self, site: str) -> Order | None:
        """Return the order, or None if the caller's rights do not cover it at this site."""
        call, actor = self._call, site_grants.actor_at(self._context.records, self._actor, site)
        # The site checks this too, but by then the order has replaced an earlier one.
        needed = (CONTROL_SITE, call.operation.permission)
        if not all(policy.allows(actor, each, self._resource) for each in needed):
            return None
        return Order(
            call.operation.name,
            call.name,
            dict(call.arguments),
            callers.describe(actor, call.credentials),
            self._given_at_ms,
            self._context.state().generation.restored_at_ms,
        )

    def explain(self, error: MoleculeError) -> None:
        """Add to the request's error which sites will get the order later, and which will not."""
        sentences = [error.message]
        if self.deferred:
            sentences.append(
                f"The hub will deliver it to {name_list(self.deferred)} on reconnection, where "
                "the site's policy applies"
            )
            if self._intent and not self._intent.is_pause:
                sentences.append("It will not lift a pause that was made at the site")
            elif self._intent and self._intent.subject.noun == "trigger":
                sentences.append(
                    "Work that the trigger accepts until then still runs, unless you also pause "
                    "the process"
                )
        if self._refusing:
            sentences.append(
                f"The last report shows that the policy of {name_list(self._refusing)} will "
                "refuse it (`site.allow_control` or `site.environments`), so run the command at "
                "the site"
            )
        if self._only_pausing:
            sentences.append(
                f"The last report shows that the policy of {name_list(self._only_pausing)} allows "
                "only a pause (`site.allow`), so running executions will continue there"
            )
        if self._kept_paused:
            sentences.append(
                f"The pause that was given with --site stays at {name_list(self._kept_paused)} "
                "until you resume it with --site"
            )
        facts = dict(error.facts)
        if self._has_only_deferred:
            facts |= {"waiting_sites": self.deferred[:_LISTED_MAX], "order_notes": sentences[2:]}
        MoleculeError.__init__(error, ". ".join(sentences), **facts)

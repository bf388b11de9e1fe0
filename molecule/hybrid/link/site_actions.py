"""Connect this cluster to a hub as a site, and disconnect it."""

import asyncio
from dataclasses import replace

from molecule.access.policy import Actor
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link import dialler, tls
from molecule.hybrid.link.key_store import (
    SECRETS,
    SITE_ENCRYPTION_KEY,
    SITE_PROXY,
    SITE_TLS_KEY,
    KeyStore,
)
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.link.records import AUTHORITY, ONLY, UPLINK_DETAILS, UplinkDetails
from molecule.hybrid.link.uplink import REDIAL, RedialRequest
from molecule.hybrid.records import UPLINK, UPLINK_NAME, Uplink
from molecule.model.errors import Conflict, HubUnreachable, InvalidInput, NotFound, Unavailable
from molecule.model.hybrid.site_token import SiteToken
from molecule.model.naming.bearer_secrets import secret_digest
from molecule.model.operations.declaration.base import NoArguments
from molecule.model.operations.hybrid import sites
from molecule.model.operations.hybrid.sites import ConnectArguments
from molecule.node.operation_handlers import ActionCall, View, handles_action


class SiteActions:
    """The actions that an operator takes at a site."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context
        self._keys = KeyStore(context.records, context.vault)

    @handles_action(sites.CONNECT_SITE)
    async def _connect(self, call: ActionCall[ConnectArguments]) -> View:
        """Enrol, or change the route of the present enrolment, and wait until the link is open."""
        loop, arguments = asyncio.get_running_loop(), call.arguments
        deadline_s = loop.time() + call.within_s - 1
        token = SiteToken.decode(arguments["token"]) if "token" in arguments else None
        uplink, details = self._context.uplink(), self._context.records.get(UPLINK_DETAILS, ONLY)
        await self._context.vault.load()  # Without a master key, fail before using the token.
        proxy = arguments.get("proxy", await self._keys.get(SITE_PROXY) if details else "")
        chosen = tuple(arguments.get("addresses", details.chosen_addresses if details else ()))
        if proxy:
            dialler.select_proxy(proxy, "")
        if token and (details is None or details.token_digest != secret_digest(token.secret)):
            self._check_enrolment(token, uplink, details)
            uplink = await self._enrol(call.actor, token, chosen, proxy)
        elif uplink and details:
            await self._set_route(call.actor, chosen, proxy)
        else:
            raise InvalidInput(
                "this cluster is not a site yet; pass the token from `molecule site add NAME`"
            )
        await self._wait_for_link(uplink, max(deadline_s - loop.time(), 1))
        return {"site": uplink.site, "connected": True}

    @handles_action(sites.DISCONNECT_SITE)
    async def _disconnect(self, call: ActionCall[NoArguments]) -> View:
        """Delete the enrolment. The hub is not informed, since this may be a copy of the site."""
        uplink = self._context.uplink()
        if uplink is None:
            raise NotFound("this cluster is not a site; at a hub, use `molecule site remove NAME`")
        await commit(
            self._context,
            UPLINK.delete(UPLINK_NAME),
            UPLINK_DETAILS.delete(ONLY),
            *(SECRETS.delete(name) for name in (SITE_TLS_KEY, SITE_ENCRYPTION_KEY, SITE_PROXY)),
            by=call.actor,
        )
        return {"site": uplink.site, "connected": False}

    def _check_enrolment(
        self, token: SiteToken, uplink: Uplink | None, details: UplinkDetails | None
    ) -> None:
        own = self._context.records.get(AUTHORITY, ONLY)
        if own is not None and tls.share_authority(own.trusted, token.ca):
            raise Conflict(
                "this cluster is the hub that issued the token; run the command at the site, "
                "selecting it with --context"
            )
        is_same_hub = details is not None and tls.share_authority(details.ca, token.ca)
        if uplink and not (is_same_hub and uplink.site == token.site):
            hub = "this hub" if is_same_hub else "another hub, or has a link CA that was retired"
            raise Conflict(
                f"this cluster is already site {uplink.site} of {hub}; run `molecule site "
                "disconnect` first"
            )

    async def _enrol(
        self, actor: Actor, token: SiteToken, chosen: tuple[str, ...], proxy: str
    ) -> Uplink:
        version = self._context.records.version(UPLINK, UPLINK_NAME)
        # A commit that fails after the token was presented does not use the token up.
        identity = await dialler.enrol(token, chosen, proxy)
        uplink = Uplink(token.site, tls.SiteCertificate.from_pem(identity.certificate).enrolment)
        details = UplinkDetails(
            ca=token.ca,
            certificate=identity.certificate,
            token_digest=secret_digest(token.secret),
            addresses=token.addresses,
            chosen_addresses=chosen,
        )
        await commit(
            self._context,
            UPLINK.put(UPLINK_NAME, uplink, expected=version),
            UPLINK_DETAILS.put(ONLY, details),
            await self._keys.put(SITE_TLS_KEY, identity.tls_key),
            await self._keys.put(SITE_ENCRYPTION_KEY, identity.encryption_key),
            await self._keys.put(SITE_PROXY, proxy),
            by=actor,
        )
        return uplink

    async def _wait_for_link(self, uplink: Uplink, within_s: float) -> None:
        request = RedialRequest(enrolment=uplink.enrolment)
        try:
            async with asyncio.timeout(within_s):
                await self._context.calls.call_leader(REDIAL, request, within_s=within_s)
        except (Unavailable, HubUnreachable, TimeoutError) as error:
            raise HubUnreachable(
                f"site {uplink.site} is enrolled and keeps dialling, but has no link yet: "
                f"{str(error) or 'the hub has not answered'}"
            ) from None

    async def _set_route(self, actor: Actor, chosen: tuple[str, ...], proxy: str) -> None:
        records = self._context.records
        changes = [await self._keys.put(SITE_PROXY, proxy)]
        details, version = records.get(UPLINK_DETAILS, ONLY), records.version(UPLINK_DETAILS, ONLY)
        if details is not None and details.chosen_addresses != chosen:
            changed = replace(details, chosen_addresses=chosen)
            changes.append(UPLINK_DETAILS.put(ONLY, changed, expected=version))
        await commit(self._context, *changes, by=actor)

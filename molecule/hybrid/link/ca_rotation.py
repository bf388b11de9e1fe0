"""Replace a hub's link CA without closing a link.

During a rotation, the hub accepts both CAs and presents a certificate from the old one. Each
`Welcome` gives a site both CAs and a certificate from the new one. Its next `Hello` confirms that
it has stored them.
"""

from collections.abc import Mapping
from dataclasses import replace

from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link import tls
from molecule.hybrid.link.key_store import AUTHORITY_KEY, NEXT_AUTHORITY_KEY, SECRETS, KeyStore
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.link.records import (
    ACCEPTED_HELLOS,
    AUTHORITY,
    INVITATIONS,
    ONLY,
    Authority,
)
from molecule.model.errors import NotFound, WrongState
from molecule.model.operations.declaration.base import NoArguments
from molecule.model.operations.hybrid import sites
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.rpc.pki import certificates


class CaRotation:
    """Shows the link CA, and starts and finishes its rotation."""

    def __init__(self, context: HybridContext) -> None:
        self._context, self._records = context, context.records
        self._keys = KeyStore(context.records, context.vault)

    @handles_read(sites.GET_LINK_CA)
    async def _show(self, _name: str, _query: Mapping[str, str]) -> View:
        return self._view(self._require()[0])

    @handles_action(sites.ROTATE_LINK_CA)
    async def _rotate(self, call: ActionCall[NoArguments]) -> View:
        authority, version = self._require()
        if not authority.successor:
            created = tls.create_authority(self._context.config.cluster)
            authority = replace(authority, successor=created.certificate_pem.decode())
            await commit(
                self._context,
                AUTHORITY.put(ONLY, authority, expected=version),
                await self._keys.put(NEXT_AUTHORITY_KEY, created.key_pem.decode()),
                by=call.actor,
            )
        return self._view(authority)

    @handles_action(sites.FINISH_LINK_CA)
    async def _finish(self, call: ActionCall[sites.FinishRotationArguments]) -> View:
        authority, version = self._require()
        if not authority.successor:
            raise WrongState(
                "the link CA is not being rotated; run `molecule site ca rotate` first"
            )
        waiting = self._waiting_for(authority)
        if waiting and not call.arguments["force"]:
            raise WrongState(
                f"the old link CA is still needed by {', '.join(waiting)}: wait until each site "
                "runs this release and has connected, and renew its unused token if it has one; "
                "or add --force and enrol these sites again"
            )
        finished = Authority(authority.successor)
        await commit(
            self._context,
            AUTHORITY.put(ONLY, finished, expected=version),
            await self._keys.put(AUTHORITY_KEY, await self._keys.get(NEXT_AUTHORITY_KEY)),
            SECRETS.delete(NEXT_AUTHORITY_KEY),
            by=call.actor,
        )
        return {**self._view(finished), "locked_out": waiting}

    def _require(self) -> tuple[Authority, int]:
        record = self._records.record(AUTHORITY, ONLY)
        if record is None:
            raise NotFound(
                "this cluster has no link CA; a hub creates it with its first `molecule site add`"
            )
        return AUTHORITY.decode(record), record.version

    def _waiting_for(self, authority: Authority) -> list[str]:
        """Return the sites whose certificate or unused token depends on the old CA."""
        newest, hellos = authority.newest, self._records.all(ACCEPTED_HELLOS)
        waiting = {site for site, hello in hellos.items() if hello.authority != newest}
        waiting.update(
            site
            for site, token in self._records.all(INVITATIONS).items()
            if token.authority != newest and (token.enrolment or token.expires_at_ms > wall_ms())
        )
        return sorted(waiting)

    def _view(self, authority: Authority) -> View:
        certificate = authority.certificate.encode()
        return {
            "fingerprint": certificates.fingerprint(certificate),
            "expires_at_ms": int(certificates.expires_at(certificate).timestamp() * 1000),
            "next_fingerprint": authority.newest if authority.successor else None,
            "waiting_for": self._waiting_for(authority) if authority.successor else [],
            "locked_out": [],
        }

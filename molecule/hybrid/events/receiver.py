"""Accept batches of events for this cluster's processes."""

from collections.abc import Sequence
from fnmatch import fnmatchcase
from typing import Final

import structlog
from pydantic import ValidationError

from molecule.cluster.rules import standby_protection
from molecule.cluster.rules.data import site_event_streams
from molecule.cluster.state.cluster_state import Deployment
from molecule.cluster.state.records.queue_item import QueueName
from molecule.hybrid.events import batches
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link import site_encryption
from molecule.model.errors import CredentialUnavailable
from molecule.model.hybrid.events import EncryptedBatch, EventBatch, EventReceipt
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.naming import site_addresses
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.node.leader.standby_barrier import confirm_input
from molecule.node.replication import rejections

_log = structlog.get_logger()

_COMMIT_S: Final = 10.0


class EventReceiver:
    """Handles the batches that arrive at the leader."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context
        self._senders: dict[tuple[str, ProcessName], tuple[VersionId, Sequence[str]]] = {}
        """The `from` of each process's trigger, with the version that it was read from."""

    async def at_site(self, _hub: str, batch: EventBatch) -> EventReceipt:
        """Accept a batch of the hub's own events, which only the link encrypts."""
        if batch.sender != HUB:
            return EventReceipt(refusal="encryption_required")
        return await self._accept_at_site(batch)

    async def encrypted_at_site(self, _hub: str, encrypted: EncryptedBatch) -> EventReceipt:
        """Decrypt and accept a batch from another site."""
        purpose = batches.purpose(encrypted.sender, encrypted.site)
        try:
            content = await site_encryption.decrypt_at_site(self._context, encrypted.body, purpose)
            batch = EventBatch.model_validate_json(content)
        except CredentialUnavailable, ValidationError:
            # A validation error quotes its input, which must reach neither the hub nor the log.
            return EventReceipt(refusal="cannot_decrypt")
        return await self._accept_at_site(batch.model_copy(update={"sender": encrypted.sender}))

    async def _accept_at_site(self, batch: EventBatch) -> EventReceipt:
        if not self._context.residency.includes(batch.environment):
            return EventReceipt(refusal="no_process")
        return await self.accept(batch)

    async def accept(self, batch: EventBatch) -> EventReceipt:
        """Commit a batch to its process's inbox, if the process accepts the sender."""
        context = self._context
        deployment = context.state().deployments.get(
            (batch.environment, ProcessName(batch.process))
        )
        senders = await self._senders_of(deployment) if deployment is not None else ()
        if not senders:
            return EventReceipt(refusal="no_process")
        if not accepts(senders, batch.sender, batch.sender_environment):
            return EventReceipt(refusal="sender_refused")
        if not context.state().runs_here(batch.environment, batch.process):
            # No trigger would ever take the events from the inbox.
            return EventReceipt(refusal="sites_only")
        inbox = QueueName(batch.environment, site_addresses.inbox(batch.process))
        if site_event_streams.is_full(context.state(), inbox):
            # The command would refuse it too, but each retry would add the batch to the log.
            return EventReceipt(refusal="inbox_full")
        command = batches.receive_command(batch)
        result = await context.forwarder.propose_with_retry([command], within_s=_COMMIT_S)
        receipt = batches.receipt_of(rejections.require_applied(result))
        if receipt.missing:
            _log.warning(
                "site_events_missing",
                sender=batch.sender,
                environment=batch.environment,
                process=batch.process,
                missing=receipt.missing,
            )
        if standby_protection.holds_input(context.state()):
            within_s = context.config.limits.standby_wait_ms_max / 1000
            await confirm_input(context.ask_standby, result.index, within_s=within_s)
        return receipt

    async def _senders_of(self, deployment: Deployment) -> Sequence[str]:
        if deployment.is_deleted:
            return ()
        name = (deployment.environment, deployment.process)
        cached = self._senders.get(name)
        if cached is None or cached[0] != deployment.version:
            sources = self._context.sources
            version = self._context.state().versions[deployment.process, deployment.version]
            description = await sources.describe(await sources.package(version))
            cached = self._senders[name] = (version.id, description["site_senders"])
        return cached[1]


def accepts(patterns: Sequence[str], site: str, environment: str) -> bool:
    """Return whether the `from` of a `site` trigger includes a sender."""
    return any(
        fnmatchcase(f"{site}/{environment}" if "/" in pattern else site, pattern)
        for pattern in patterns
    )

"""Remember the sites to which this cluster sends, and hold the events of removed sites."""

from typing import Final

import structlog

from molecule.cluster.rules.data.site_event_streams import Outbox
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.record_commits import commit
from molecule.model.hybrid.events import Recipient
from molecule.node.access.records.record_store import RecordKind, RecordStore

_log = structlog.get_logger()

RECIPIENTS: Final = RecordKind("site_recipient", Recipient)
RELEASED: Final = RecordKind("site_outbox_released", int)
"""By outbox, the `reused_at_ms` of the site to which an operator has released the held events."""


async def remember(context: HybridContext, site: str, recipient: Recipient) -> None:
    """Store the hub's description of a site if it has changed. Raises `MoleculeError`."""
    known = context.records.all(RECIPIENTS).get(site)
    if known and (known.key, known.reused_at_ms) == (recipient.key, recipient.reused_at_ms):
        return
    await commit(context, RECIPIENTS.put(site, recipient))
    await context.catch_up()  # Unlike `commit`, this fails if the replica lacks the record.
    if known:
        _log.warning("site_key_changed", site=site, old=known.key, new=recipient.key)


def replaced_at_ms(records: RecordStore, site: str) -> int:
    """Return this cluster's time at which a site took a removed site's name, or 0."""
    record = records.record(RECIPIENTS, site)
    if record is None or not (known := RECIPIENTS.decode(record)).reused_at_ms:
        return 0
    return record.changed_at_ms - known.reused_ago_ms


def held_until_ms(records: RecordStore, outbox: Outbox) -> int:
    """Return the time before which the events of an outbox wait for an operator, or 0."""
    known = records.all(RECIPIENTS).get(outbox.target.site)
    if known is None or records.get(RELEASED, outbox.name) == known.reused_at_ms:
        return 0
    return replaced_at_ms(records, outbox.target.site)

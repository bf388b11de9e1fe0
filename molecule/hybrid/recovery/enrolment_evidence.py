"""Notice, when a site says `Hello`, that it has talked to a hub that this one does not remember.

A site that stores revisions proves that itself. This evidence protects the sites of release 0.7.
"""

from molecule.hybrid.link.records import ACCEPTED_HELLOS
from molecule.hybrid.records import REMOVED_SITES, SITES
from molecule.model.hybrid.link_messages import Hello
from molecule.node.access.record_store import RecordStore
from molecule.node.moves.site_holds import KNOWN_UNTIL
from molecule.wire.v1 import commands_pb2 as c


def changes(records: RecordStore, site: str, hello: Hello) -> list[c.AccessChange]:
    """Return the changes that make the hub compare itself with the site before it sends more."""
    record, last = records.get(SITES, site), records.record(ACCEPTED_HELLOS, site)
    if record is not None and not record.enrolment:
        return [] if records.version(REMOVED_SITES, site) else [KNOWN_UNTIL.put(site, 0)]
    if last is not None and hello.counter > ACCEPTED_HELLOS.decode(last).counter + 1:
        return [KNOWN_UNTIL.put(site, last.changed_at_ms)]
    return []

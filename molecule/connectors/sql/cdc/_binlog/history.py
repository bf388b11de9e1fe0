"""Find out which transactions a server has executed, and where they are in its log."""

from collections.abc import AsyncGenerator
from contextlib import aclosing

from molecule.connectors.sql.cdc._binlog import events, server
from molecule.connectors.sql.cdc._binlog.events import Event
from molecule.connectors.sql.cdc._binlog.gtids import GtidSet
from molecule.connectors.sql.cdc._binlog.position import Location
from molecule.connectors.sql.cdc._binlog.rows import Sessions
from molecule.connectors.sql.cdc._binlog.server import Session
from molecule.connectors.sql.cdc._binlog.stream import Streams


async def variable(session: Session, *names: str) -> GtidSet:
    """Return the union of some of the server's global GTID variables."""
    (texts,) = await session.fetch("SELECT " + ", ".join(f"@@global.{name}" for name in names))
    return GtidSet(*texts)


async def executed(session: Session) -> GtidSet:
    """Return the transactions whose changes are in the server's tables."""
    names = ("gtid_binlog_pos", "gtid_slave_pos") if session.is_mariadb else ("gtid_executed",)
    return await variable(session, *names)


async def before_file(session: Session, file: str) -> GtidSet | None:
    """Return the transactions that were logged before a file, if its header lists them."""
    header = await session.fetch(f"SHOW BINLOG EVENTS IN {session.driver.escape(file)} LIMIT 3")
    lists = (row[5] for row in header if row[2] in ("Previous_gtids", "Gtid_list"))
    return next((GtidSet(text.strip("[]")) for text in lists), None)


async def before(sessions: Sessions, streams: Streams, location: Location) -> GtidSet | None:
    """Return the transactions before a location, or None unless all later ones have GTIDs."""
    async with sessions() as session:
        if session.is_mariadb:
            return await _before_on_mariadb(session, location)
        if await session.fetch("SELECT @@global.gtid_mode") != [("ON",)]:
            return None
        gtids, end = await executed(session), await server.log_end(session)
    async with aclosing(scan(streams, location, end)) as later:
        async for _, event in later:
            if event and event.kind in events.GTIDS:
                if (gtid := events.gtid_of(event)) is None:
                    return None
                gtids.discard(gtid)
    return gtids


async def scan(
    streams: Streams, start: Location, end: Location
) -> AsyncGenerator[tuple[Location, Event | None]]:
    """Yield each event with the location before it, and then the end without an event."""
    async with streams(start) as stream:
        location, end_lsn = start._replace(origin=stream.origin), end.lsn
        while location.lsn < end_lsn:
            event = await stream.next()
            yield location, event
            if event.end:
                location = Location(stream.file, event.end, stream.origin)
    yield location, None


async def _before_on_mariadb(session: Session, location: Location) -> GtidSet | None:
    file = session.driver.escape(location.file)
    ((text,),) = await session.fetch(f"SELECT BINLOG_GTID_POS({file}, {location.offset})")
    if text is None:
        return None
    # A server that was restored from a backup has domains of which its log shows nothing.
    applied = (await variable(session, "gtid_slave_pos")).heads
    logged = (await variable(session, "gtid_binlog_pos")).heads
    return GtidSet(text, *(str(applied[domain]) for domain in applied.keys() - logged.keys()))

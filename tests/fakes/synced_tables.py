"""Two applications in memory, and a sync between them that runs without a node."""

from dataclasses import replace
from operator import methodcaller

from molecule.component.sync.rules import FieldRule, RecordRules
from molecule.component.sync.sides import SideFields, Stale, SyncPage, SyncRecord, SyncSide, Written
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import StepError
from molecule.model.sync.links import SIDES, SOURCE, WriteKind
from molecule.model.sync.memory_store import MemoryLinkStore
from molecule.steps.sync.pairing import Pairing
from molecule.steps.sync.run import SyncRun
from molecule.steps.sync.survey import survey

MINUTE_MS = 60_000


class Crash(BaseException):
    """The worker has died."""


def refusal(message="refused"):
    return StepError(message, error_class=ErrorClass.PERMANENT, blame=Blame.RECORD)


def outage():
    return StepError("down", error_class=ErrorClass.TRANSIENT_DEFINITE, blame=Blame.TARGET)


def lost_response():
    return StepError("timed out", error_class=ErrorClass.TRANSIENT_UNKNOWN)


def field(name, **options):
    return FieldRule(name, (methodcaller("get", name),) * 2, (name, name), **options)


class Table(SyncSide):
    """One type of record in an application that assigns IDs and lists by offset."""

    can_find = lists_current = is_conditional = True
    returns_record = has_cursor = False
    returns_id = True
    page_size = 100

    def __init__(self, first_id):
        super().__init__(None, SideFields(None, frozenset(), ("code",), frozenset(WriteKind)))
        self.rows, self.versions, self.next_id, self.clock = {}, {}, first_id, 0
        self.calls, self.writes, self.forbidden, self.hooks = [], [], set(), {}
        self.normalizers, self.read_only = {}, set()

    def add(self, **values):
        self.next_id += 1
        self.rows[self.next_id - 1] = {}
        self.edit(self.next_id - 1, **values)
        return self.next_id - 1

    def edit(self, key, **values):
        self.clock += 1
        self.versions[key] = self.clock
        self.rows[key] = self.rows[key] | {k: self.normalized(k, v) for k, v in values.items()}

    def remove(self, key):
        del self.rows[key]

    def normalized(self, name, value):
        return self.normalizers[name](value) if value and name in self.normalizers else value

    def column(self, name):
        return [row.get(name) for row in self.rows.values()]

    def record(self, key):
        return SyncRecord(key, self.rows[key], self.versions[key]) if key in self.rows else None

    def at(self, point):
        """Run the hook for a point in a call, once."""
        self.hooks.pop(point, lambda: None)()

    def call(self, name):
        self.calls.append(name)
        self.at(name)

    def refuses(self, write):
        return False

    async def list_page(self, cursor, position):
        self.call("next page" if position else "list")
        offset, started = position or (0, self.clock)
        keys = [key for key in self.rows if self.versions[key] > (cursor or 0)]
        end = offset + self.page_size
        return SyncPage(
            [self.record(key) for key in keys[offset:end]],
            (end, started) if end < len(keys) else None,
            started if self.has_cursor else None,
        )

    async def get(self, ids):
        for _ in ids:
            self.call("get")
        return [refusal("403") if k in self.forbidden else self.record(k) for k in map(int, ids)]

    async def find(self, matches):
        self.call("find")
        codes = {str(one["code"]).lower() for one in matches}
        return [self.record(k) for k, v in self.rows.items() if str(v.get("code")).lower() in codes]

    async def write(self, writes):
        results = []
        for write in writes:
            try:
                self.call("write")
                result = self.receive(write)
                self.at("written")
            except StepError as error:
                result = error
            results.append(result)
        return results

    def receive(self, write):
        key = write.current and write.current.id
        if key and (
            key not in self.rows
            or (self.is_conditional and self.versions[key] != write.current.version)
        ):
            return Stale()
        if self.refuses(write):
            return refusal()
        key = self.apply(key, write)
        if self.returns_record and key in self.rows:
            return self.record(key)
        return Written(key if self.returns_id else None)

    def apply(self, key, write):
        self.writes.append(write)
        values = {k: v for k, v in write.values.items() if k not in self.read_only}
        if write.kind is WriteKind.CREATE:
            return self.add(**values)
        if write.kind is WriteKind.DELETE:
            self.remove(key)
        else:
            self.edit(key, **values)
        return key


class StrictStore(MemoryLinkStore):
    """Rejects a commit that is based on an outdated link, or that links a record twice."""

    async def commit(self, record, changes):
        for old, new in changes:
            for side in SIDES:
                for link in (old, new):
                    if link is not None and link.ids[side] is not None:
                        is_own = old is not None and str(old.ids[side]) == str(link.ids[side])
                        stored = await MemoryLinkStore.links(self, record, side, [link.ids[side]])
                        assert stored == [old if is_own else None], (stored, old, new)
            await super().commit(record, [(old, new)])
        await super().commit(record, [])  # History entries need no change of a link.


class Sync:
    """A sync whose every action is a new execution. Source IDs start at 1, target IDs at 101."""

    def __init__(self, store=None):
        self.store, self.now_ms, self.pairings = store or StrictStore(), 10**9, {}

    def declare(self, name, fields, sides=None, **options):
        rules, sides = (
            RecordRules(name, fields, ("code",), **options),
            sides or (Table(1), Table(101)),
        )
        self.pairings[name] = Pairing(rules, sides, self.store, lambda: self.now_ms)
        return sides

    def redeclare(self, name, **changes):
        pairing = self.pairings[name]
        pairing.rules = replace(pairing.rules, mapping=f"{pairing.rules.mapping}+", **changes)

    async def run(self):
        return await SyncRun.open(list(self.pairings.values()))

    async def poll(self, times=1, after_ms=MINUTE_MS):
        for _ in range(times):
            self.now_ms += after_ms
            await (await self.run()).poll()

    async def event(self, *ids, side=SOURCE, record="people"):
        await (await self.run()).check(record, side, ids)

    async def answer(self, key, answer, candidate="", side=SOURCE, record="people"):
        return await (await self.run()).answer(record, side, key, answer, str(candidate))

    async def plan(self):
        return await survey(list(self.pairings.values()))

    async def link(self, key, side=SOURCE, record="people"):
        return (await self.store.links(record, side, [key]))[0]

    async def counts(self, record="people"):
        return dict(await self.store.counts(record))

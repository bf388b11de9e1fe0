"""Stop creating records on a side whose only search is a list that the server cuts off.

A list of exactly a usual page size may be whole. One create tells: a whole list then grows.
"""

from collections.abc import Collection, Sequence

from molecule.component.sync.sides import SyncPage, SyncRecord
from molecule.model.sync.links import SIDE_NAMES, RecordId, State, Status
from molecule.steps.sync.pairing import Attempt, Pairing


class CapCheck:
    """Follows one side's list. `status` keeps a proven cap, and is None in a plan."""

    def __init__(self, pairing: Pairing, side: int, status: Status | None) -> None:
        self._pairing, self._side, self._status = pairing, side, status
        self._listed: set[RecordId] = set()
        """The records of the last list, if the server may have capped it."""
        self._created: set[str] = set()
        self._cap = 0
        self.is_proven = False
        """Whether a create of this run, which may be a duplicate, has shown the cap."""

    @property
    def is_pending(self) -> bool:
        """Whether the next reading of the list will show if it is capped."""
        return bool(self._created)

    def note(self, record_id: RecordId) -> None:
        """Add a record that this run has written."""
        if self._listed and str(record_id) not in map(str, self._listed):
            self._created.add(str(record_id))

    async def observe(self, ids: Collection[RecordId]) -> None:
        """Take the IDs of a whole list that may be capped, or none for any other list."""
        pairing, side = self._pairing, self._side
        earlier, created = self._listed, self._created
        self._listed, self._created = set(ids), set()
        if not ids:
            return
        status = self._status or await pairing.store.status(pairing.rules.name)
        self._cap = self._cap or status.caps[side]
        if not created or len(ids) != len(earlier):
            return
        hidden = [*created.difference(map(str, ids)), *earlier.difference(ids)][:1]
        if hidden and isinstance((await pairing.sides[side].get(hidden))[0], SyncRecord):
            self._cap, self.is_proven = len(ids), True
            status.caps[side] = self._cap

    @property
    def problem(self) -> str:
        """The reason why the list cannot be searched, or an empty string."""
        if not self._listed or len(self._listed) != self._cap:
            return ""
        return (
            f"The list at the {SIDE_NAMES[self._side]} ends after {self._cap:,} records, so the "
            "sync cannot tell whether a record exists there. Set `by` or `find`, and then look "
            "for duplicates with `molecule sync compare`."
        )

    def admit(self, creates: Sequence[Attempt]) -> bool:
        """Stop the creates that may be duplicates, and return whether the list is being tested."""
        if problem := self.problem:
            for attempt in creates:
                attempt.stop(State.REFUSED, problem)
            return False
        if not (self._listed and creates and self._status is not None):
            return False
        for attempt in creates[1:]:
            attempt.stop(State.WAITING, "The sync checks whether the list has all records.")
        return True


class UnlistedRecords:
    """Notices a record that can be read, although a list that is declared whole lacks it.

    The cause may also be a filter that the application applies by default, so this only warns.
    """

    def __init__(self, record: str, side: int) -> None:
        self._record, self._side = record, side
        self._known: set[str] = set()
        """The records of the last such list, and those that may have been added since."""
        self._size = 0
        self.warnings: list[str] = []

    def note_list(self, page: SyncPage, *, is_whole: bool) -> None:
        """Take a page of the whole list, or else of the changes."""
        if not is_whole:
            self.note_new(page.records)
            return
        is_doubtful = page.is_assumed_whole and not page.may_be_filtered
        self._known = {str(one.id) for one in page.records} if is_doubtful else set()
        self._size = len(self._known)

    def note_new(self, records: Sequence[SyncRecord]) -> None:
        """Take records that may be newer than the list, such as the results of a search."""
        if self._known:
            self._known.update(str(one.id) for one in records)

    def note_create(self) -> None:
        """Wait for the next list, which must have the new record."""
        self._known = set()

    def check(self, results: Sequence[object]) -> None:
        """Take records that were read by their IDs."""
        for one in results if self._known else ():
            if isinstance(one, SyncRecord) and str(one.id) not in self._known and not self.warnings:
                self.warnings.append(
                    f"warning: the list of {self._record} at the {SIDE_NAMES[self._side]} has "
                    f"{self._size:,} records and lacks {one.id}, which exists. If the server caps "
                    "the list, hidden records are missed or created again, so set `by` and run "
                    "`molecule sync compare`. If it leaves records out on purpose, set `total`"
                )

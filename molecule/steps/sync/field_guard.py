"""Keep a mistyped or renamed field, which reads as null, from being synchronized as empty."""

import asyncio
from collections.abc import Callable, Collection, Iterator, Sequence
from difflib import get_close_matches
from typing import Final

from molecule.component.sync.declaration import RecordDeclaration
from molecule.component.sync.field_evidence import FieldEvidence, paths_of, quoting_hint
from molecule.component.sync.sides import SyncRecord, SyncSide, SyncWrite
from molecule.component.sync.values import is_empty
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.sync.links import Values, WriteKind
from molecule.steps.sync.contradictions.false_texts import FalseGuard

_SAMPLE_SIZE: Final = 200
_DETAILS_MAX: Final = 5


class FieldGuard:
    """Follows the fields of one side during a run. `open_side` returns a copy without state."""

    def __init__(
        self,
        record: RecordDeclaration,
        side: int,
        connection: str,
        open_side: Callable[[], SyncSide],
    ) -> None:
        self._record, self._connection = record.rules.name, connection
        self._declared, self._open_side = record.sides[side], open_side
        copied = [one for one in record.fields if one.owner != 1 - side]
        self._needs = {one.written_as[1 - side]: one.required[side] for one in copied}
        # The sync's own new records may lack these. It reads back each value that it writes.
        self._written = {
            name for one in record.fields if one.owner != side for name in one.required[side]
        } | self._declared.in_lines
        self._initial = self._declared.expected_of(WriteKind.CREATE)
        self._written |= self._initial
        lists = (one.rule.lists[side] for one in record.children)
        self._stored_lists = tuple(f"{one.name}." for one in lists if one.is_stored)
        self._evidence = FieldEvidence(self._declared.required)
        self._sample: list[Values] = []
        self._has_listed = False
        self.falses = FalseGuard(record, side, open_side)
        self._setting = ("from", "read")[side]

    @property
    def is_unconfirmed(self) -> bool:
        """Whether this worker has yet to find one of the required fields."""
        return not self._declared.confirmed.issuperset(self._unseen())

    async def check(self) -> None:
        """Raise `StepError` if the application's list of fields lacks a mapped one."""
        declared = self._declared
        if declared.is_checked:
            return
        side = self._open_side()
        known = await side.field_names()
        declared.learn(side.field_traits)
        if known is not None and (missing := _unlisted(declared.required, known)):
            raise self._error(min(missing), _correction(min(missing), known))
        declared.is_checked, declared.has_names = True, known is not None

    async def verify(self) -> list[str]:
        """Raise `StepError` if the list of fields, or else a sample of records, lacks a field.

        Returns the doubts that remain.
        """
        await self.check()
        declared = self._declared
        warning = await self._search(declared.required, _SAMPLE_SIZE)
        self._require(declared.required)
        doubts = [warning] if warning else []
        if not self._sample and not declared.has_names:
            return [*doubts, "the fields were not checked: the list is empty"]
        doubts += (
            f"`{name}` was not checked: its parent is empty in the first records"
            for name in sorted(self._unseen())
        )
        unread = FieldEvidence(declared.expected_of(WriteKind.MARK))
        unread.note(self._sample)
        return doubts + [
            f"no record shows `{name}`, so the application may ignore it; check its spelling"
            for name in sorted(unread.missing)
        ]

    async def inspect(self, results: Sequence[object]) -> None:
        """Note the fields of records that were read. Raises `StepError` for one that none has."""
        await asyncio.sleep(0)  # A side may answer from memory.
        declared = self._declared
        self._note(results)
        self.falses.note_records(results)
        if declared.has_names:
            await self._check_vanished(results)
        # The side may have been empty until now.
        if doubtful := self._missing() - declared.confirmed - self._written:
            await self._search(doubtful)
            self._require(doubtful)

    async def refusals(self, writes: Sequence[SyncWrite]) -> dict[int, StepError]:
        """Return, by index, the errors of writes that would copy a field that no record has.

        A false that the other side would store as text is refused too.
        """
        refusals = await self.falses.refusals(writes)
        if not self._missing():
            return refusals
        needs = [set(self._empty_origins(one)) for one in writes]
        await self._search(set().union(*needs) & self._missing())
        unknown = (one & self._missing() for one in needs)
        return refusals | {at: self._absence(min(one)) for at, one in enumerate(unknown) if one}

    async def create_refusal(self) -> StepError | None:
        """Return the error for every create if no record shows a field of `on_create`."""
        try:
            await self._search(doubtful := self._initial - self._declared.confirmed)
        except StepError as error:
            if error.error_class is ErrorClass.TRANSIENT_UNKNOWN:  # Nothing has been written.
                error.error_class = ErrorClass.TRANSIENT_DEFINITE
            return error
        missing = self._missing() & doubtful
        return self._absence(min(missing)) if missing else None

    def _empty_origins(self, write: SyncWrite) -> Iterator[str]:
        # A create leaves out the empty fields.
        for written in self._needs if write.kind is WriteKind.CREATE else write.values:
            if is_empty(write.values.get(written)):
                yield from self._needs.get(written, ())

    async def _check_vanished(self, results: Sequence[object]) -> None:
        declared, missing = self._declared, None
        for values in _values(results):
            if not (missing := _unlisted(missing or declared.required, values)):
                break
        if missing and missing - declared.omitted:
            declared.is_checked = False
            await self.check()
            declared.omitted |= missing

    async def _search(self, names: Collection[str], limit: int | None = None) -> str:
        """Read the list until it has shown these names, and return its warning, if any."""
        if self._has_listed or not names:
            return ""
        side, position, count = self._open_side(), None, 0
        page = first = await side.list_page(None, None)
        while True:
            self._note(page.records)
            position, count = page.next, count + len(page.records)
            if (
                position is None
                or self._unseen().isdisjoint(names)
                or count >= (limit or count + 1)
            ):
                break
            page = await side.list_page(None, position)
        self._has_listed = position is None
        if first.records and not self._unseen().isdisjoint(names):
            # A list may show only summaries.
            details = await side.get([one.id for one in first.records[:_DETAILS_MAX]])
            if not list(_values(details)) and isinstance(details[0], StepError):
                raise details[0]
            self._sample += _values(details)
            self._note(details)
        return first.warning

    def _note(self, results: Sequence[object]) -> None:
        if room := max(0, _DETAILS_MAX - len(self._sample)):
            self._sample += _values(results[:room])
        self._evidence.note(_values(results))
        self._declared.confirmed |= self._declared.required - self._evidence.unseen

    def _unseen(self) -> set[str]:
        """Return the names that neither a record nor the application's list of fields has shown."""
        if not self._declared.has_names:
            return self._evidence.unseen
        # Such a side also checks the fields of the lines that it stores.
        return {
            x for x in self._evidence.unseen if "." in x and not x.startswith(self._stored_lists)
        }

    def _missing(self) -> set[str]:
        evidence, has_names = self._evidence, self._declared.has_names
        return {one for one in evidence.missing if not has_names or evidence.is_nested_gap(one)}

    def _require(self, names: Collection[str]) -> None:
        if missing := self._missing().intersection(names):
            raise self._absence(min(missing))

    def _absence(self, name: str) -> StepError:
        hint = _correction(name, {one for values in self._sample for one in paths_of(values)})
        if name in self._initial:
            hint += f" If the application does not show it, add `write_only: [{name}]` to this side"
            return self._error(name, hint)
        hint += f" If the application omits empty fields, write `{self._setting}: {name} ?? null`"
        return self._error(name, hint + (" and set `to`" if self._setting == "from" else ""))

    def _error(self, name: str, hint: str) -> StepError:
        if "." not in name and name not in self._initial:
            hint += ("" if hint.endswith((".", "?")) else ".") + f" {quoting_hint(name)}"
        return StepError(
            f"{self._record}: no record of {self._connection} has the field `{name}`; {hint}",
            error_class=ErrorClass.PERMANENT,
            error_code="unknown_field",
            field=name,
        )


def _values(results: Sequence[object]) -> Iterator[Values]:
    return (one.values for one in results if isinstance(one, SyncRecord))


def _correction(name: str, known: Collection[str]) -> str:
    similar = get_close_matches(name, sorted(set(known) - {name.rpartition(".")[0]}), 1)
    return f"did you mean `{similar[0]}`?" if similar else "correct the mapping."


def _unlisted(names: Collection[str], known: Collection[str]) -> set[str]:
    return {one for one in names if one not in known and one.partition(".")[0] not in known}

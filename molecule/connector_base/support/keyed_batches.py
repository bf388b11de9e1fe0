"""Name the records of a batch write, and leave out those that newer writes have replaced."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from molecule.component.config import Config
from molecule.component.contract import Reply, Request
from molecule.component.writes import Writes, WrittenRecord
from molecule.connector_base.support.record_batches import Entry, next_batch
from molecule.model.effect import WriteKind


@dataclass(frozen=True, slots=True)
class KeyedBatches:
    """Describes requests from a `RecordReader` that are sent with `next_batch`.

    Field names are compared without their case.
    """

    kind: WriteKind
    key: str
    """The field that identifies a record."""
    batch_size: int
    canonical: Callable[[str], str] = str
    """Returns equal strings for the spellings of one key."""
    within: str = ""
    """The member of a converted record that holds its fields, if they are nested."""

    def writes(self, target: str, config: Config) -> Writes:
        """Return the declaration of a step that has the field `values`."""
        mapped = config.expressions("values").items if config.has("values") else {}
        sources = [one for name, one in mapped.items() if name.lower() == self.key.lower()]
        return Writes(
            self.kind,
            (target.lower(),),
            self._records,
            (self.key,),
            by_row=True,
            key_sources=tuple(sources) if mapped else (self.key,),
            key_kind=self.key.lower(),
            items=self,
        )

    def positions(self, body: Any) -> list[int]:
        """Return the position of each record in its document's list."""
        return [entry["position"] for entry in self._batch(body)] if body["is_list"] else []

    def without(self, body: Any, edits: Mapping[int, frozenset[str] | None]) -> Any:
        """Return the body without some records or fields, or None if nothing remains."""
        batch, entries = self._batch(body), {one["position"]: one for one in body["entries"]}
        for at, names in edits.items():
            if names is None:
                del entries[batch[at]["position"]]
            else:
                entries[batch[at]["position"]] = self._narrowed(batch[at], names)
        # The records of later batches have not been checked, so they must not fill the gaps.
        limit = sum(entry["position"] in entries for entry in batch)
        return body | {"entries": list(entries.values()), "limit": limit} if entries else None

    def unwritten(self, body: Any, reply: Reply) -> set[int]:
        """Return the records that were rejected, or that the next request sends again."""
        positions = {record.position for record in reply.failed_records}
        if reply.next_request is not None:
            positions.update(entry["position"] for entry in reply.next_request.body["entries"])
        return {at for at, entry in enumerate(self._batch(body)) if entry["position"] in positions}

    def _batch(self, body: Any) -> list[Entry]:
        return next_batch(body, self.batch_size)[0]

    def _fields(self, entry: Entry) -> Any:
        return entry["record"][self.within] if self.within else entry["record"]

    def _records(self, request: Request) -> Iterator[WrittenRecord]:
        name = self.key.lower()
        for entry in self._batch(request.body):
            fields = {one.lower(): value for one, value in self._fields(entry).items()}
            key = fields[name] = f"{name}={self.canonical(str(fields[name]))}"
            names = () if self.kind is WriteKind.DELETE else tuple(fields)
            yield WrittenRecord(key, names, tuple(fields.values()))

    def _narrowed(self, entry: Entry, names: frozenset[str]) -> Entry:
        kept = {one: x for one, x in self._fields(entry).items() if one.lower() not in names}
        return {**entry, "record": entry["record"] | {self.within: kept} if self.within else kept}

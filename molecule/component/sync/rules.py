"""The rules of one record type of a sync, with its expressions bound as plain functions."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from types import MappingProxyType
from typing import Final, Literal, NamedTuple

from molecule.component.sync.children import ChildRule
from molecule.component.sync.field_rules import FieldRule, Reader
from molecule.model.sync.history import KEEP_MS
from molecule.model.sync.links import TARGET, Values, WriteKind

__all__ = ["DEFAULT_LIMITS", "FieldRule", "Limit", "OnDelete", "Reader", "RecordRules"]

_LIMIT: Final = re.compile(r"([0-9]+)|(100|[0-9]{1,2}(?:\.[0-9]+)?)%")
_DAILY_FACTOR: Final = 3


type FurtherFields = Mapping[WriteKind, Mapping[str, bool]]
"""The fields of a create and of a mark, each with whether a record must show it at all."""


class OnDelete(NamedTuple):
    """The meaning of a deletion on one side. `set` writes `values` to the other side."""

    action: Literal["ignore", "delete", "recreate", "set"] = "ignore"
    values: Values = MappingProxyType({})


class Limit(NamedTuple):
    """A number of records, or a percentage of all records if that is more."""

    records: int
    percent: float = 0

    @classmethod
    def parse(cls, text: str, default: Limit) -> Limit | None:
        """Read `50` or `10%`, or return None. A percentage keeps the default's minimum."""
        if (parts := _LIMIT.fullmatch(text)) is None:
            return None
        if parts[1]:
            return cls(int(parts[1]))
        return cls(default.records, percent) if (percent := float(parts[2])) else cls(0)

    def of(self, total: int) -> int:
        """Return the number of records that may be affected."""
        return max(self.records, int(total * self.percent / 100))


DEFAULT_LIMITS: Final = {"max_deletes": Limit(3, 10), "max_overwrites": Limit(20, 50)}


@dataclass(frozen=True)
class RecordRules:
    """The declaration of one record type, apart from its sides."""

    name: str
    fields: tuple[FieldRule, ...]
    match: tuple[str, ...]
    """The names of the fields that identify a record."""
    similar: tuple[str, ...] = ()
    """The fields whose equal values make an unlinked record a probable duplicate."""
    is_two_way: bool = False
    """Whether records that exist only in the target are created in the source."""
    winner: int | None = None
    """The side that wins a conflict, or None to ask a user."""
    on_delete: tuple[OnDelete, OnDelete] = (OnDelete(), OnDelete())
    when: tuple[Reader | None, Reader | None] = (None, None)
    """The condition under which a side's unlinked record joins the sync."""
    on_create: tuple[Reader | None, Reader | None] = (None, None)
    """Computes further values for a side's new record, from the other side's record."""
    max_deletes: Limit = DEFAULT_LIMITS["max_deletes"]
    max_deletes_per_day: Limit | None = None
    max_overwrites: Limit = DEFAULT_LIMITS["max_overwrites"]
    max_overwrites_per_day: Limit | None = None
    scan_every_ms: int = 3_600_000
    """The time between reads of the whole list of a side that can list its changes."""
    identity: str = ""
    """A digest of both connections' names and sides' identities."""
    stable_identity: str = ""
    """The same digest of the sides' stable identities."""
    former_identities: frozenset[str] = frozenset()
    """The digests with which earlier releases have stored links between the same sides."""
    mapping: str = ""
    """A digest of the declaration. If it changes, every record is checked again."""
    children: tuple[ChildRule, ...] = ()
    keep_history_ms: int = KEEP_MS
    asks_about_restores: bool = True
    collection: str = ""
    """The same digest as `stable_identity`, but without the sides' filters."""
    connections: tuple[str, ...] = ()
    """The names of the source's and the target's connection."""
    creates: tuple[bool, bool] = (True, True)
    """False for a side with `create: false`, whose existing records are only updated."""
    further: tuple[FurtherFields, FurtherFields] = ({}, {})
    """Each side's fields of `on_create` and `deletes.set`, unless they are write-only."""

    def may_create(self, side: int) -> bool:
        """Return whether the direction and the side's `create` allow a new record there."""
        return self.creates[side] and (side == TARGET or self.is_two_way)

    def forgets_deleted(self, side: int) -> bool:
        """Return whether a deletion on this side lets the other copy get a new counterpart."""
        action = self.on_delete[side].action
        return action == "recreate" or (action == "ignore" and not self.creates[side])

    def daily_limit(self, kind: WriteKind) -> Limit | None:
        """Return the limit on the deletions or overwrites of 24 hours, if there is one."""
        if kind is not WriteKind.DELETE:
            # No default is safe: stock levels and prices change every record on an ordinary day.
            return self.max_overwrites_per_day
        records, percent = self.max_deletes
        return self.max_deletes_per_day or Limit(records * _DAILY_FACTOR, percent * _DAILY_FACTOR)

    @cached_property
    def references(self) -> tuple[FieldRule, ...]:
        """The fields that refer to other records. Those of lines have an empty label."""
        in_lines = (one for child in self.children for one in child.fields_of(""))
        return tuple(one for one in (*self.fields, *in_lines) if one.ref)

    @cached_property
    def by_name(self) -> dict[str, FieldRule]:
        """The fields by name."""
        return {one.name: one for one in self.fields}

    def read(self, side: int, values: Values) -> Values:
        """Return a record's value for each field. Raises `StepError`."""
        shown = {one.name: one.read[side](values) for one in self.fields}
        for child in self.children:
            shown |= child.read(side, values)
        return shown

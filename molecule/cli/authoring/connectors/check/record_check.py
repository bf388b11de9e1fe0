"""Decide which facts of one record type hold, from a few reads.

Invariant: a fact holds only if a response showed it, and could have shown the opposite.
"""

import datetime as dt
from collections.abc import Iterator, Mapping
from typing import Any, Final

from molecule.cli.authoring.connectors.check import facts
from molecule.cli.authoring.connectors.check.facts import Fact, Result
from molecule.cli.authoring.connectors.check.field_types import (
    ABSENT,
    describe,
    has_type,
    is_nothing,
    value_at,
)
from molecule.cli.authoring.connectors.check.reads import Account, Read
from molecule.component.conversions.declared_values import DeclaredValues
from molecule.definition.imported.connector_file import ConnectorFile
from molecule.definition.imported.profile_sections import declared_fields

_LONG_AGO: Final = dt.datetime(2001, 1, 1, tzinfo=dt.UTC)
_AHEAD: Final = dt.timedelta(days=30)
"""Further than any time zone, and than the margin that a profile subtracts from `since`."""
_OWN_INPUTS: Final = ("record_id", "value", "match")
_WRITES: Final = ("create", "update", "delete")


class RecordCheck:
    """Reads the first pages of a record type, and compares its other requests with them."""

    def __init__(
        self, account: Account, file: ConnectorFile, name: str, given: Mapping[str, Any]
    ) -> None:
        self._account, self._name, self._given = account, name, given
        self._record, self._operations = file.records[name], file.api.operations
        self._fields, self._is_odata = declared_fields(self._record), file.protocol == "odata"
        key = self._record.get("key") if self._is_odata else self._record.get("id", "id")
        self._key: list[str] = [key] if isinstance(key, str) else list(key or ())
        self._overrides = file.overrides
        self._listed: list[Any] = []
        self._fetched: list[Any] = []

    def run(self) -> Iterator[Fact]:
        """Yield a result for each fact that the record type declares."""
        checks = {"ids": self._ids}
        for fact, is_declared, check in (
            ("get", self._has("get"), self._get),
            ("fields", self._fields, self._field_types),
            ("version", self._record.get("version"), self._version),
            (
                "changes",
                self._record.get("changed" if self._is_odata else "changes"),
                self._changes,
            ),
            ("find", self._has("find"), self._find),
        ):
            checks |= {fact: check} if is_declared else {}
        yield from self._list()
        if not self._listed:
            yield self._fact(", ".join(checks), "not checked", "no record was listed")
        has_ids = len(set(map(self._id, self._listed)) - {None}) == len(self._listed)
        for fact, check in checks.items() if self._listed else ():
            if fact in ("get", "changes", "find") and not has_ids:
                yield self._fact(fact, "not checked", "the records have no IDs to compare")
            else:
                yield from check()
        if writes := list(filter(self._has, _WRITES)):
            yield self._fact(", ".join(writes), "not checked", "the check never writes")

    def _has(self, action: str) -> bool:
        return f"{self._name}.{action}" in self._operations

    def _fact(self, fact: str, result: Result, detail: str, setting: str = "") -> Fact:
        fix = facts.override(self._name, setting) if setting else ""
        return Fact(self._name, fact, result, detail, fix)

    def _read(self, action: Any, **inputs: Any) -> Read:
        step = f"{self._name}.{action}"
        if self._overrides.get(step, {}).get("effect", "pure") != "pure":
            return Read(invalid=f"`overrides` declares that {step} is no read")
        declared = self._operations[step].inputs
        settings = {name: one for name, one in self._given.items() if name in declared}
        for name, one in declared.items():
            if one.required and name not in (*settings, *_OWN_INPUTS):
                return Read(invalid=f"it needs --set {self._name}.{name}=VALUE")
        return self._account.read(self._name, action, settings, **inputs)

    def _id(self, record: Any) -> tuple[str, ...] | None:
        parts = [value_at(record, name) for name in self._key]
        is_id = parts and all(type(one) in (str, int) and one != "" for one in parts)
        return tuple(map(str, parts)) if is_id else None

    def _list(self) -> Iterator[Fact]:
        if not self._has("list"):
            yield self._fact("list", "not checked", "the record type has no list")
            return
        read = self._read("list")
        if read.error and read.error["code"] == "duplicate_id":
            yield self._fact("ids", "does not hold", "different records share an ID", "id")
            return
        if not read.pages:
            is_paging = read.error and read.error["code"] == "incomplete_list"
            request = "entity_set" if self._is_odata else "list"
            yield facts.of_failure(self._name, "paging" if is_paging else "list", read, request)
            return
        if not all(isinstance(one, dict) for one in read.records):
            yield self._fact("list", "does not hold", "the items are not objects", "items")
            return
        self._listed = read.records
        if self._listed:
            yield self._fact("list", "holds", f"it returns {_records(len(self._listed))}")
        else:
            yield self._fact("list", "not checked", "the request succeeds, but has no records")
        paging = self._paging(read)
        if paging.result == "does not hold":  # Repeated pages must not count against the IDs.
            self._listed = list(read.pages[0]["values"])
        yield paging

    def _paging(self, read: Read) -> Fact:
        setting = "order_by" if self._is_odata else "by"
        if read.error:
            return facts.of_failure(self._name, "paging", read, setting)
        if self._record.get("by") == "none":
            detail = "the profile expects one response, and a read cannot prove that it is whole"
            return self._fact("paging", "not checked", detail)
        if any("repeated ones" in page["detail"] for page in read.pages[1:2]):
            detail = "the second page repeats records of the first"  # The step leaves them out.
            return self._fact("paging", "does not hold", detail, setting)
        first, second = (
            [self._id(one) or repr(one) for one in page["values"]]
            for page in (*read.pages, {"values": []})[:2]
        )
        if not (first and second):
            detail = f"no second page had records; the account may have only these {len(first)}"
            return self._fact("paging", "not checked", detail)
        if repeated := len(set(first) & set(second)):
            detail = f"the second page repeats {_records(repeated)} of the first"
            return self._fact("paging", "does not hold", detail, setting)
        return self._fact("paging", "holds", f"the second page has {len(second)} other records")

    def _ids(self) -> Iterator[Fact]:
        ids, names = list(map(self._id, self._listed)), ", ".join(self._key)
        setting = "key" if self._is_odata else "id"
        if missing := ids.count(None):
            detail = f"{missing} of {_records(len(ids))} have no string or integer in {names}"
            yield self._fact("ids", "does not hold", detail, setting)
        elif len(set(ids)) < len(ids):
            yield self._fact("ids", "does not hold", f"records share a value of {names}", setting)
        else:
            yield self._fact("ids", "holds", f"each of {_records(len(ids))} has its own {names}")

    def _get(self) -> Iterator[Fact]:
        # A request that ignores the ID would return the first record.
        record = self._listed[-1]
        key = {name: value_at(record, name) for name in self._key}
        read = self._read("get", record_id=key if len(key) > 1 else key[self._key[0]])
        setting = "key" if self._is_odata else "get" if "get" in self._record else "item"
        if not read.pages:
            yield facts.of_failure(self._name, "get", read, setting)
        elif not read.is_whole:
            yield self._fact("get", "not checked", "the record is too large to compare")
        elif list(map(self._id, read.records)) != [self._id(record)]:
            yield self._fact("get", "does not hold", "it returns another record", setting)
        else:
            self._fetched = read.records
            yield self._fact("get", "holds", "it returns the listed record")

    def _field_types(self) -> Iterator[Fact]:
        confirmed, unseen = [], []
        # A value that a step converts, such as 1 for true, has its declared type.
        records = list(map(DeclaredValues(self._fields).read, (*self._listed, *self._fetched)))
        for name, field in self._fields.items():
            values = [value_at(one, name) for one in records]
            filled = [one for one in values if not is_nothing(one, field)]
            declared, setting = field.get("type", "any"), f"fields.{name}"
            is_expected = field.get("required") and not field.get("write_only")
            if wrong := [one for one in filled if not has_type(one, declared)]:
                kinds = " or ".join(sorted(set(map(describe, wrong))))
                detail = f"{name} is no {declared} in {len(wrong)} of {len(filled)} values: {kinds}"
                yield self._fact("fields", "does not hold", detail, setting)
            elif filled:
                confirmed.append(name)
            elif is_expected and self._fetched and all(x is ABSENT for x in values):
                detail = f"no record has the required field {name}"
                yield self._fact("fields", "does not hold", detail, setting)
            else:
                unseen.append(name)
        if confirmed:
            detail = f"{len(confirmed)} of {len(self._fields)} fields have values of their types"
            yield self._fact("fields", "holds", detail)
        if unseen:
            yield self._fact("fields", "not checked", f"no record fills {', '.join(unseen)}")

    def _version(self) -> Iterator[Fact]:
        name = self._record["version"]
        # A write takes its version from `get`, and a list may leave it out.
        if self._has("get") and not self._fetched:
            yield self._fact("version", "not checked", "`get` returned no record")
        elif any(is_nothing(value_at(one, name), {}) for one in self._fetched or self._listed):
            yield self._fact("version", "does not hold", f"a record has no {name}", "version")
        else:
            yield self._fact("version", "holds", f"the record has {name}")

    def _changes(self) -> Iterator[Fact]:
        setting, changed = "changed" if self._is_odata else "changes", self._record.get("changed")
        times = [(_instant(value_at(one, changed or "")), self._id(one)) for one in self._listed]
        latest, wanted = max(((at, id_) for at, id_ in times if at), default=(None, None))
        since = latest - dt.timedelta(seconds=2) if latest else _LONG_AGO
        past = self._read("list", since=_text(since))
        if not past.pages:
            yield facts.of_failure(self._name, "changes", past, setting)
            return
        if not (wanted in map(self._id, past.records) if latest else past.records):
            detail = "a time before a listed record's change does not return that record"
            if past.is_whole:
                yield self._fact("changes", "does not hold", detail, setting)
            else:
                yield self._fact("changes", "not checked", f"{detail} on the first pages")
            return
        future = self._read("list", since=_text(dt.datetime.now(dt.UTC) + _AHEAD))
        if future.records:
            detail = "a time in the future returns records, so the filter is ignored"
            yield self._fact("changes", "does not hold", detail, setting)
        elif future.is_whole:
            detail = "a past time returns records, and a future time returns none"
            yield self._fact("changes", "holds", detail)
        elif (failed := facts.of_failure(self._name, "changes", future, setting)).is_interrupted:
            yield failed
        else:
            detail = "the application gives no complete answer for a time in the future"
            yield self._fact("changes", "not checked", detail)

    def _find(self) -> Iterator[Fact]:
        takes_match = "match" in self._operations[f"{self._name}.find"].inputs
        search = self._search(takes_match=takes_match)
        if search is None:
            detail = "no field that it is known to search has different values in two records"
            yield self._fact("find", "not checked", detail, "" if takes_match else "find.fields")
            return
        name, record, others = search
        value = value_at(record, name)
        read = self._read("find", **{"match": {name: value}} if takes_match else {"value": value})
        found, setting = set(map(self._id, read.records)), "types" if self._is_odata else "find"
        if not read.pages:
            yield facts.of_failure(self._name, "find", read, setting)
        elif others <= found and not self._has_other_words(name, value):
            detail = f"the values of {name} are too alike to show whether a search is ignored"
            yield self._fact("find", "not checked", detail)
        elif others <= found:
            detail = f"a search by {name} also returns all other records, so it is ignored"
            yield self._fact("find", "does not hold", detail, setting)
        elif not read.is_whole:
            yield self._fact("find", "not checked", f"a search by {name} has too many pages")
        elif self._id(record) in found:
            detail = f"a search by {name} returns the listed record, and leaves out others"
            yield self._fact("find", "holds", detail)
        else:
            detail = f"a search by {name} does not return the listed record"
            yield self._fact("find", "does not hold", detail, setting)

    def _has_other_words(self, name: str, value: Any) -> bool:
        """Return whether even a search by words, which skips single characters, omits a record."""
        text = str(value).casefold()
        words = [one for one in text.split() if len(one) > 1] or [text]
        listed = [str(value_at(one, name)).casefold() for one in self._listed]
        return any(word not in other for word in words for other in listed)

    def _search(self, *, takes_match: bool) -> tuple[str, Any, set[Any]] | None:
        """Return a field, a record to search for, and the IDs that the search must leave out."""
        request = self._record.get("find")
        names = request.get("fields") if isinstance(request, dict) else None
        if not names and takes_match:
            names = [
                name
                for name, one in self._fields.items()
                if one.get("type") == "string" and not one.get("read_only")
            ]
        candidates = []
        for name in names or ():
            values = [(value_at(one, name), one) for one in self._listed]
            usable = [(x, one) for x, one in values if type(x) in (str, int) and x != ""]
            if usable:
                value, record = usable[-1]
                # A search may ignore case, or match a part of a value.
                text = str(value).casefold()
                others = {self._id(one) for x, one in values if text not in str(x).casefold()}
                candidates += [(name, record, others)] if others else []
        return max(candidates, key=lambda one: len(one[2]), default=None)


def _records(count: int) -> str:
    return f"{count} record{'' if count == 1 else 's'}"


def _instant(value: Any) -> dt.datetime | None:
    try:
        instant = dt.datetime.fromisoformat(value)
    except TypeError, ValueError:
        return None
    return instant.astimezone(dt.UTC) if instant.tzinfo else instant.replace(tzinfo=dt.UTC)


def _text(instant: dt.datetime) -> str:
    return f"{instant:%Y-%m-%dT%H:%M:%SZ}"

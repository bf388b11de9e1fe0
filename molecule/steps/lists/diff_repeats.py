"""Find the changes that must not reach a `once` step, because of an earlier, failed execution.

An entry in doubt lists the requests that were sent for its key since the last completed list. Each
is a string with the step's name, a digest of the value, and whether the request certainly arrived.
"""

import hashlib
from array import array
from collections.abc import Iterable, Iterator, Mapping
from itertools import dropwhile
from typing import Any, Final

from molecule.model.codec import lossless_json, payload
from molecule.model.encoding.key_sets import digest
from molecule.model.encoding.sent_changes import Changes, KeyRange, bits_of
from molecule.model.encoding.uncertain_baselines import RENAMED
from molecule.model.records.record_keys import PROPERTY, ChangeMarking, RecordMark
from molecule.steps.lists.diff_entries import DOUBT, Difference, Entry, changes_of, compared_text

REMOVED: Final = "removed"
SINCE: Final = "@"
"""Starts the item of an entry in doubt that holds its `RecordKey.settled_index`."""
_KEY: Final = "="
"""Starts an item that holds the effect key with which a value may have been written."""
_KEY_RANGES_MAX: Final = 4_000
"""Each checkpoint holds the ranges. The changes beyond them are in doubt."""


def requests(
    new: Entry | None, item: int, position: int, sent: Mapping[str, Changes]
) -> Iterator[str]:
    """Yield the requests that an execution has sent for the change at this position."""
    for step, changes in sent.items():
        if changes.in_doubt >> position & 1:
            yield f"{step} {_digest(new, item)} in_doubt"
        elif changes.done >> position & 1:
            yield f"{step} {_digest(new, item)} done"
        else:
            for keys in changes.keys:
                parts = (
                    step,
                    _digest(new, item),
                    str(position),
                    keys.scope,
                    keys.parent,
                    keys.suffix,
                )
                yield _KEY + "\t".join(parts)


class Repeats:
    """Sorts the output of one comparison.

    A change is both done and in doubt if it only takes back one that the step has sent.
    """

    def __init__(
        self, steps: Iterable[str], compared_item: int, marking: ChangeMarking | None = None
    ) -> None:
        self._marking = marking
        self._positions = {step: (array("q"), array("q")) for step in steps}
        self._keys: dict[str, list[KeyRange]] = {step: [] for step in self._positions}
        self._item, self._count = compared_item, 0

    def add(self, pairs: list[Difference]) -> list[Difference]:
        """Examine and return the next changes."""
        for position, (new, old) in enumerate(pairs if self._positions else (), self._count):
            if old is not None and len(old) > DOUBT:
                self._examine(position, new, old)
        self._count += len(pairs)
        return pairs

    def changes(self, pairs: list[Difference]) -> list[dict[str, Any]]:
        """Examine the next changes, and return them as the step's output."""
        values = list(changes_of(self.add(pairs)))
        if (marking := self._marking) is not None:
            for pair, value in zip(pairs, values, strict=True):
                value[PROPERTY] = self._mark(marking, pair, value)
        return values

    def _mark(self, marking: ChangeMarking, pair: Difference, change: Mapping[str, Any]) -> str:
        new, old = pair
        version = _digest(new, self._item)
        own = mark(marking, change, version)
        if old is None or len(old) <= DOUBT:
            return own.encode()
        if any(one[0] in marking.heirs or one[0] not in self._positions for one in _history(old)):
            return ""  # It was sent without a key, so only its history can prevent a repeat.
        since = (int(one[1:]) for one in old[DOUBT + 1 :] if one.startswith(SINCE))
        kind = "taken_back" if self._is_unchanged(version, old) else own.kind
        return own._replace(settled_index=min(since, default=0), kind=kind).encode()

    def _is_unchanged(self, version: str, old: Entry) -> bool:
        delivered = None if old[DOUBT] == "added" else old
        return RENAMED not in old[DOUBT:] and version == _digest(delivered, self._item)

    def result(self) -> dict[str, Changes]:
        """Return the changes that each step must not send."""
        return {
            step: Changes(bits_of(done), bits_of(in_doubt), tuple(self._keys[step]))
            for step, (done, in_doubt) in self._positions.items()
        }

    def _examine(self, position: int, new: Entry | None, old: Entry) -> None:
        value = _digest(new, self._item)
        is_unchanged, history = self._is_unchanged(value, old), _history(old)
        for step, (done, in_doubt) in self._positions.items():
            # A step that no longer exists may have been renamed to this one.
            own = [one for one in history if one[0] == step or one[0] not in self._positions]
            is_sent = own[-1:] == [[step, value, "done"]]
            if is_sent or is_unchanged:
                done.append(position)
            if not is_sent and any(is_unchanged or one[1] == value for one in own):
                in_doubt.append(position)
            elif not (is_sent or is_unchanged):
                self._inherit_key(step, value, position, old)

    def _inherit_key(self, step: str, value: str, position: int, old: Entry) -> None:
        """Find the first key of a change, which all later executions have used as well."""
        start = f"{_KEY}{step}\t{value}\t"
        items = (one for one in old[DOUBT + 1 :] if one.removeprefix(_KEY).split()[0] == step)
        since = list(dropwhile(lambda one: not one.startswith(start), items))
        if not since:
            return
        in_doubt = self._positions[step][1]
        if not all(one.startswith(start) for one in since):
            in_doubt.append(position)  # The record has changed, and then returned to this value.
            return
        number, scope, parent, suffix = since[0].removeprefix(start).split("\t")
        own = KeyRange(position, position + 1, int(number) - position, scope, parent, suffix)
        ranges = self._keys[step]
        if ranges and ranges[-1] == own._replace(start=ranges[-1].start, stop=position):
            ranges[-1] = ranges[-1]._replace(stop=own.stop)
        elif len(ranges) < _KEY_RANGES_MAX:
            ranges.append(own)
        else:
            in_doubt.append(position)


def mark(marking: ChangeMarking, change: Mapping[str, Any], version: str) -> RecordMark:
    """Return the mark of a change that no earlier execution has output."""
    name = digest(change["key"].encode(errors="surrogatepass")).hex()
    kind = "added" if change["change"] == "added" else ""
    return RecordMark(name, 0, marking.read_index, marking.settled_index, version, kind)


def version_of(compared: Any) -> str:
    """Return the digest of the compared part of a document."""
    return hashlib.sha256(payload.encode_value(lossless_json.normalize(compared))).hexdigest()[:24]


def _history(old: Entry) -> list[list[str]]:
    return [
        one.split() for one in old[DOUBT + 1 :] if one != RENAMED and one[0] not in (SINCE, _KEY)
    ]


def _digest(entry: Entry | None, item: int) -> str:
    if entry is None:
        return REMOVED
    return version_of(payload.decode_value(compared_text(entry, item).encode()))

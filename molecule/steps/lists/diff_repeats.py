"""Find the changes that must not reach a `once` step, because of an earlier, failed execution.

An entry in doubt lists the requests that were sent for its key since the last completed list. Each
is a string with the step's name, a digest of the value, and whether the request certainly arrived.
"""

import hashlib
from array import array
from collections.abc import Iterable, Iterator, Mapping

from molecule.data.codec import lossless_json, payload
from molecule.model.encoding.sent_changes import Changes, bits_of
from molecule.model.encoding.uncertain_baselines import RENAMED
from molecule.steps.lists.diff_entries import DOUBT, Difference, Entry


def requests(
    new: Entry | None, item: int, position: int, sent: Mapping[str, Changes]
) -> Iterator[str]:
    """Yield the requests that an execution has sent for the change at this position."""
    for step, changes in sent.items():
        if changes.in_doubt >> position & 1:
            yield f"{step} {_digest(new, item)} in_doubt"
        elif changes.done >> position & 1:
            yield f"{step} {_digest(new, item)} done"


class Repeats:
    """Sorts the output of one comparison.

    A change is both done and in doubt if it only takes back one that the step has sent.
    """

    def __init__(self, steps: Iterable[str], compared_item: int) -> None:
        self._positions = {step: (array("q"), array("q")) for step in steps}
        self._item, self._count = compared_item, 0

    def add(self, pairs: list[Difference]) -> list[Difference]:
        """Examine and return the next changes."""
        for position, (new, old) in enumerate(pairs if self._positions else (), self._count):
            if old is not None and len(old) > DOUBT:
                self._examine(position, new, old)
        self._count += len(pairs)
        return pairs

    def result(self) -> dict[str, Changes]:
        """Return the changes that each step must not send."""
        return {step: Changes(*map(bits_of, sets)) for step, sets in self._positions.items()}

    def _examine(self, position: int, new: Entry | None, old: Entry) -> None:
        value = _digest(new, self._item)
        is_unchanged = RENAMED not in old[DOUBT:] and value == _digest(
            None if old[DOUBT] == "added" else old, self._item
        )
        history = [request.split() for request in old[DOUBT + 1 :] if request != RENAMED]
        for step, (done, in_doubt) in self._positions.items():
            # A step that no longer exists may have been renamed to this one.
            own = [one for one in history if one[0] == step or one[0] not in self._positions]
            is_sent = own[-1:] == [[step, value, "done"]]
            if is_sent or is_unchanged:
                done.append(position)
            if not is_sent and any(is_unchanged or one[1] == value for one in own):
                in_doubt.append(position)


def _digest(entry: Entry | None, item: int) -> str:
    if entry is None:
        return "removed"
    value = lossless_json.normalize(payload.decode_value(entry[item].encode()))
    return hashlib.sha256(payload.encode_value(value)).hexdigest()[:24]

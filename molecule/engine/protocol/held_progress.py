"""The progress that an execution must not save; see `flow/completeness/undelivered_rows.py`."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from itertools import islice
from typing import Any, Final

from molecule.model.encoding import sent_changes
from molecule.model.encoding.key_sets import digest
from molecule.model.encoding.sent_changes import Changes

_EFFECTS_MAX: Final = 4_000
_ROWS_MAX: Final = 4_000


@dataclass(slots=True)
class HeldProgress:
    """The steps whose progress is held back, each with the reason, and the claims to release."""

    reasons: dict[str, str] = field(default_factory=dict)
    effects: set[str] = field(default_factory=set)
    """The digests of the effect keys whose `dedup` claims are released."""
    all_claims: bool = False
    undelivered: dict[str, set[int]] = field(default_factory=dict)
    """For each `diff` step, the positions of its changes that became dead letters."""
    missing: dict[str, set[str]] = field(default_factory=dict)
    """For each step that needs a whole list, the keys of the rows that were set aside before it.
    An unknown key is empty.
    """
    sent: dict[str, Changes] = field(default_factory=dict)
    """The changes from `diff` that each `once` step has sent."""
    repeats: dict[str, Changes] = field(default_factory=dict)
    """Those that it must not send."""
    reserves_keys: bool = False
    """Whether the execution resumes one whose `dedup` keys are reserved."""
    keeps_letters: bool = False
    """Whether a change has become a dead letter that `diff` will not output again."""
    has_bad_records: bool = False
    """Whether a record has failed alone, so progress is saved despite the failure."""
    failed_records: set[str] = field(default_factory=set)
    """The records whose parts must not continue; see `flow/failures/split_records.py`."""

    def __bool__(self) -> bool:
        """Return whether there is anything to store."""
        is_partial = self.sent or self.repeats or self.reserves_keys or self.keeps_letters
        has_failures = self.has_bad_records or self.failed_records
        return bool(self.reasons or self.undelivered or self.missing or is_partial or has_failures)

    def add_undelivered(self, step: str, positions: Iterable[int]) -> None:
        """Note changes that must come again. If they are too many, hold back the whole step."""
        if step not in self.reasons:
            self.undelivered.setdefault(step, set()).update(positions)
            if len(self.undelivered[step]) > _ROWS_MAX:
                del self.undelivered[step]
                self.reasons[step] = "thousands of changes became dead letters"

    def add_missing(self, step: str, keys: Iterable[str]) -> None:
        """Note the keys of rows that were set aside. If they are too many, they are unknown."""
        known = self.missing.setdefault(step, set())
        if "" not in known:
            listed = list(islice(keys, _ROWS_MAX + 1))
            is_unknown = "" in listed or len(known) + len(listed) > _ROWS_MAX
            self.missing[step] = {""} if is_unknown else known.union(listed)

    def release_claims(self, effect_keys: Iterable[str] | None) -> None:
        """Release the claims of these effects, or all claims if they are unknown or too many."""
        if effect_keys is not None and not self.all_claims:
            self.effects.update(
                digest(key.encode()).hex() for key in islice(effect_keys, _EFFECTS_MAX + 1)
            )
        if effect_keys is None or len(self.effects) > _EFFECTS_MAX:
            self.effects, self.all_claims = set(), True

    def encode(self) -> dict[str, Any]:
        """Return the data for a checkpoint, or for the result of a child execution."""
        reasons = list(map(list, self.reasons.items()))
        return {
            "reasons": reasons,
            "effects": sorted(self.effects),
            "all_claims": self.all_claims,
            "undelivered": {step: sorted(rows) for step, rows in self.undelivered.items()},
            "missing": {step: sorted(keys) for step, keys in self.missing.items()},
            "sent": sent_changes.encode(self.sent),
            "repeats": sent_changes.encode(self.repeats),
            "reserves_keys": self.reserves_keys,
            "keeps_letters": self.keeps_letters,
            "has_bad_records": self.has_bad_records,
            "failed_records": sorted(self.failed_records),
        }

    def add(self, encoded: Mapping[str, Any] | None) -> None:
        """Add what `encode` has returned."""
        if encoded is not None:
            self.reasons = dict(encoded["reasons"]) | self.reasons
            self.effects.update(encoded["effects"])
            self.release_claims(None if encoded["all_claims"] else ())
            for step, positions in encoded.get("undelivered", {}).items():
                self.add_undelivered(step, positions)
            for step, keys in encoded.get("missing", {}).items():
                self.add_missing(step, keys)
            self.sent |= sent_changes.decode(encoded.get("sent", ""))
            self.repeats |= sent_changes.decode(encoded.get("repeats", ""))
            self.reserves_keys |= encoded.get("reserves_keys", False)
            self.keeps_letters |= encoded.get("keeps_letters", False)
            self.has_bad_records |= encoded.get("has_bad_records", False)
            self.failed_records.update(encoded.get("failed_records", ()))

"""The progress that an execution must not save; see `flow/undelivered_rows.py`."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from itertools import islice
from typing import Any, Final

from molecule.model.encoding.key_sets import digest

_EFFECTS_MAX: Final = 4_000


@dataclass(slots=True)
class HeldProgress:
    """The steps whose progress is held back, each with the reason, and the claims to release."""

    reasons: dict[str, str] = field(default_factory=dict)
    effects: set[str] = field(default_factory=set)
    """The digests of the effect keys whose `dedup` claims are released."""
    all_claims: bool = False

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
        return {"reasons": reasons, "effects": sorted(self.effects), "all_claims": self.all_claims}

    def add(self, encoded: Mapping[str, Any] | None) -> None:
        """Add what `encode` has returned."""
        if encoded is not None:
            self.reasons = dict(encoded["reasons"]) | self.reasons
            self.effects.update(encoded["effects"])
            self.release_claims(None if encoded["all_claims"] else ())

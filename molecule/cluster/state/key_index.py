"""Find executions by idempotency key, including keys that an erasure replaced by a digest."""

from typing import Any, Final

from molecule.cluster.state.keyed_store import KeyedStore
from molecule.model.naming.idempotency_keys import erased_form, key_or_batch_created_at_ms
from molecule.model.naming.ids import ExecutionId, IdempotencyKey

SPACE: Final = "ended"
"""The space of the keyed store with the keys that have left memory; see `stored_keys.py`."""


class KeyIndex(dict[IdempotencyKey, ExecutionId]):
    """The execution of each remembered key. `get` and `in` also find erased and stored keys."""

    def __init__(self, *entries: Any) -> None:
        super().__init__(*entries)
        self.erased: dict[IdempotencyKey, None] = {}
        """The entries that are digests. While there are none, a lookup computes no digest."""
        self.store: KeyedStore | None = None

    def get(self, key: str, default: None = None, /) -> ExecutionId | None:  # type: ignore[override]  # no other default
        """Return the execution that was accepted with this key."""
        execution = super().get(IdempotencyKey(key), default)
        if execution is None and self.erased and (digest := erased_form(key)) in self.erased:
            return self[digest]
        store = self.store
        if execution is not None or store is None or not store.count(SPACE):
            return execution
        if key_or_batch_created_at_ms(key) is not None:
            return None  # Generated keys are never stored, so they need no disk read.
        entry = store.entry(SPACE, store.digest(erased_form(key).encode()))
        return None if entry is None else ExecutionId(entry.owner)

    def __contains__(self, key: object) -> bool:
        return isinstance(key, str) and self.get(key) is not None

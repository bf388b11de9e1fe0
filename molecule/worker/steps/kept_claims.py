"""Keep the `dedup` claims of delivered rows, before a failure or cancellation releases the rest."""

from collections import defaultdict
from collections.abc import Sequence
from functools import partial
from itertools import islice
from typing import Final

from molecule.data.lists.list_operations import Lists
from molecule.engine.flow.completeness.delivered_claims import DeliveredRows
from molecule.model.encoding import key_sets
from molecule.model.naming.ids import EffectKey
from molecule.worker.node_client.cluster_operations import ClusterOperations
from molecule.worker.spilling.batch_store import BatchStore

_EFFECTS_PER_COMMAND: Final = 8_192


def keep(delivered: Sequence[DeliveredRows], store: BatchStore, cluster: ClusterOperations) -> None:
    """Commit the claims of these rows. This blocks, so use a thread."""
    client = cluster.key_sets(EffectKey("delivered"))
    held = store.wait_for(client.held_claims)
    # Digests that share their first bytes are joined, which needs far less memory than a set.
    effects: dict[bytes, bytearray] = defaultdict(bytearray)
    for rows in delivered:
        remaining = rows.effects(Lists(store).ids(rows.documents))
        while chunk := list(islice(remaining, _EFFECTS_PER_COMMAND)):
            for effect in chunk:
                effects[effect[:2]] += effect
            if held.has_claims:
                store.wait_for(partial(client.keep_single, b"".join(chunk), rows.window_ms))
    for claims in held.sets:
        parts = []
        for part in claims.parts:
            entries = key_sets.decode(store.fetch(part) if part.size_bytes else b"")
            kept = ((key, own) for key, own in entries if own in effects.get(own[:2], b""))
            parts.append(store.wait_for(partial(cluster.keep_part, key_sets.encode(kept))))
        store.wait_for(partial(client.keep_set, claims.serial, parts))

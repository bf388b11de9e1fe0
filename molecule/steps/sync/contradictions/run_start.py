"""Find out what has changed about the sides themselves since the previous run."""

from collections.abc import Sequence
from dataclasses import replace

from molecule.component.sync.rules import RecordRules
from molecule.model.sync.links import SIDES, Link, State, Status
from molecule.model.sync.memory_store import MemoryLinkStore
from molecule.steps.sync.contradictions.evidence import Evidence
from molecule.steps.sync.contradictions.restores import count_held
from molecule.steps.sync.pairing import Pairing


async def gather_evidence(pairings: Sequence[Pairing]) -> Evidence:
    """Give the pairings of a run their shared evidence."""
    evidence = Evidence(rules={one.rules.name: one.rules for one in pairings})
    counts = [await one.store.counts(one.rules.name) for one in pairings]
    for pairing in pairings:
        pairing.evidence, evidence.started_ms = evidence, pairing.now_ms()
        evidence.sides[pairing.rules.name] = pairing.sides
        rules, status = pairing.rules, await pairing.store.status(pairing.rules.name)
        if status.mapping not in ("", rules.mapping):
            evidence.remapped.add(rules.name)
        for side, former, current in zip(SIDES, status.addresses, pairing.addresses, strict=False):
            if former and current and former != current:
                evidence.moved.add((rules.name, side))
        await count_held(pairing, has_unjudged=any(one.get(State.MISSING) for one in counts))
    evidence.known_restored = tuple(evidence.newly_restored)
    return evidence


async def load_status(pairing: Pairing) -> Status:
    """Return a record type's status, and keep its `identity` if the sides are still the same."""
    rules = pairing.rules
    status = await pairing.store.status(rules.name)
    stable = status.collection.partition(" ")[2] or status.identity
    if stable and (stable == rules.stable_identity or status.identity in rules.former_identities):
        pairing.rules = replace(rules, identity=status.identity)
    return status


def collection_of(rules: RecordRules) -> str:
    """Return the value for `Status.collection`."""
    is_implied = rules.stable_identity in ("", rules.identity)
    return rules.collection if is_implied else f"{rules.collection} {rules.stable_identity}"


async def start_again(pairing: Pairing, status: Status) -> Status:
    """Forget the links of a record type whose sides have changed, and return its new status."""
    rules, store = pairing.rules, pairing.store
    if _is_refiltered(pairing, status):
        async for links in pairing.queue(None):
            if changes := [(one, None) for one in links if not _prevents_create(one)]:
                await store.commit(rules.name, changes)
    else:
        await store.clear(rules.name)
    status = Status(rules.identity, collection=collection_of(rules))
    await store.save_status(rules.name, status)
    return status


async def as_next_run(pairing: Pairing) -> Pairing:
    """Return a copy with the links that a run would start from, without changing a stored link."""
    status, store = await load_status(pairing), MemoryLinkStore()
    if status.identity in ("", pairing.rules.identity):
        return replace(pairing)
    if _is_refiltered(pairing, status):
        async for links in pairing.queue(State.DELETED, State.IGNORED):
            kept = [(None, one) for one in links if _prevents_create(one)]
            await store.commit(pairing.rules.name, kept)
    return replace(pairing, store=store)


def note_poll(pairing: Pairing, status: Status) -> None:
    """Record where a completed poll has found the sides."""
    status.addresses, status.collection = list(pairing.addresses), collection_of(pairing.rules)


def _is_refiltered(pairing: Pairing, status: Status) -> bool:
    return bool(status.collection) and status.collection.split()[0] == pairing.rules.collection


def _prevents_create(link: Link) -> bool:
    return link.state is State.DELETED or (link.is_ignored and not link.is_paired)

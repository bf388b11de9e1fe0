"""Apply recorded erasures to an execution before it leaves the old primary's host.

A record has only the digest of its key, so the key is recovered by hashing the execution's values.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

from molecule.model.codec import payload
from molecule.model.naming.ids import Digest
from molecule.node.erasure.content import plain_text
from molecule.node.erasure.content.record_ids import RecordIds
from molecule.node.erasure.content.removal import Fetch, Removal
from molecule.node.erasure.records import Erasure
from molecule.node.erasure.shared_executions import FIRST_DOCUMENT
from molecule.node.erasure.subject import Subject, key_digest
from molecule.offline.standby_import.old_primary import View

_OVERLAP_BYTES: Final = 1_024
"""A key may lie across two parts of a file."""


@dataclass(slots=True)
class Remainder:
    """The part of an execution that no erasure covers."""

    input: bytes
    result: bytes
    uploads: dict[Digest, bytes] = field(default_factory=dict)
    """The rewritten parts of files."""
    people: list[Subject] = field(default_factory=list)
    """The erased people whose records were removed, or whose key occurred."""
    is_empty: bool = False
    has_lost_records: bool = False
    is_unclear: bool = False
    """Whether the input still has a key, in a record that may belong to someone else."""

    def names_person(self, text: str) -> bool:
        """Return whether a string has the key of an erased person."""
        return any(each.is_mentioned(text) for each in self.people)


def remove(rest: Remainder, view: View, erasures: Sequence[Erasure], fetch: Fetch) -> None:
    """Remove the people who were erased after the execution was accepted. The work blocks."""
    later = [
        each
        for each in erasures
        if each.environment == view["environment"] and each.at_ms >= view["accepted_at_ms"]
    ]
    rest.is_empty = any(view["id"] in each.executions for each in later)
    for digest, subject in _subjects(rest, view, later, fetch).items():
        own = [each for each in later if each.key_digest == digest]
        excluded = [view["process"] in each.exclude for each in own]
        if rest.is_empty or all(excluded):
            continue
        removal = Removal(
            subject,
            _record_ids(rest.input, view, subject),
            lambda part: rest.uploads.get(part) or fetch(part),
            is_included=any(view["process"] in each.include for each in own),
        )
        content = removal.encoded(rest.input)
        is_changed = content != rest.input
        if is_changed or subject.is_distinctive or subject.key_value in view["track"].values():
            rest.people.append(subject)
        # Only the record journal could tell which results are the person's.
        rest.input, rest.result = content, b""
        rest.uploads |= removal.uploads
        rest.has_lost_records |= is_changed
        rest.is_empty = is_changed and not removal.kept_count
        rest.is_unclear |= (removal.has_mention or removal.is_inseparable) and not any(excluded)


def _record_ids(content: bytes, view: View, subject: Subject) -> RecordIds:
    """Return what the business keys reveal, which come from the first document."""
    tracked = view["track"].get(subject.key_name)
    documents = payload.decode_documents(content) if content else ()
    is_single = [each.id for each in documents] == [FIRST_DOCUMENT] and not payload.stored_parts(
        content
    )
    own = {FIRST_DOCUMENT} if tracked == subject.key_value else set()
    return RecordIds(own, is_unique=True, is_indexed=is_single and tracked is not None)


def _subjects(
    rest: Remainder, view: View, erasures: Sequence[Erasure], fetch: Fetch
) -> dict[str, Subject]:
    """Return the erased people whose keys occur in the execution, by digest."""
    digests = {each.key_digest for each in erasures}
    names, environment = {each.key_name for each in erasures} - {""}, view["environment"]
    return {
        digest: Subject(environment, name, value)
        for values in (_values(rest, view, fetch) if names else ())
        for value in values
        for name in names
        if (digest := key_digest(environment, name, value)) in digests
    }


def _values(rest: Remainder, view: View, fetch: Fetch) -> Iterator[set[str]]:
    yield {*view["track"].values(), view["idempotency_key"], view["concurrency_key"]}
    for content in filter(None, (rest.input, rest.result)):
        yield set(plain_text.possible_keys(content))
        tail = b""
        for part in payload.stored_parts(content):
            stored = fetch(part.digest)
            yield set(plain_text.possible_keys(stored))
            yield set(plain_text.possible_keys(b"\n" + tail + stored[:_OVERLAP_BYTES]))
            tail = stored[-_OVERLAP_BYTES:]

"""The counts in a tally that describe the fields which a source lacks, and a step's mistakes.

The former belong to the first step that receives the source's records. Like all counts, they add up
across attempts, iterations and child executions. A balance ignores them.
"""

import zlib
from collections.abc import Iterator, Mapping
from enum import StrEnum
from functools import lru_cache
from typing import Any, Final, NamedTuple

import orjson

from molecule.model.records import tally

RECORDS_MIN: Final = 20
"""Fewer records may all lack an optional field by chance."""
CHECKED: Final = "checked"
"""The documents of a source that arrives in several lists."""
ABSENT: Final = "absent\t"
"""Followed by a field, counts the documents of the lists that lack it."""
DEFAULTED: Final = "defaulted\t"
"""Followed by a missing field, shows that the process has used a default in its place."""
ABSENT_IN_TIMELINE: Final = "warning: no input document has the field"
MISTAKE: Final = "mistake\t"
"""Starts the name of a count that describes a mistake, which a step's input has revealed."""
_MISSED: Final = "missed\t"
_FIELDS_MAX: Final = 20


class Evidence(StrEnum):
    """The reason to believe that a source has changed, strongest first."""

    CERTAIN = "certain"
    RENAMED = "renamed"
    """The records have a field of almost the same name."""
    RECORDS = "records"
    """The records belong to a load, so that `RECORDS_MIN` of them are certain."""
    NONE = "none"


class MissingField(NamedTuple):
    """A field that no record has. `step` is empty if no record reached a step that reads it."""

    field: str
    step: str = ""
    new_name: str = ""
    evidence: Evidence = Evidence.NONE
    has_default: bool = False

    @property
    def count_name(self) -> str:
        """The name under which a tally counts the records that reached the step."""
        # Stored tallies have exactly these four values, so `has_default` has a count of its own.
        values = (self.field, self.step, self.new_name, self.evidence)
        return _MISSED + orjson.dumps(values).decode()

    @property
    def is_suspect(self) -> bool:
        """Whether this execution alone suggests that the source has changed."""
        return self.evidence in (Evidence.CERTAIN, Evidence.RENAMED)

    def describe(self) -> str:
        """Return a clause for a warning or an error."""
        hint = f"; its new name may be `{self.new_name}`" if self.new_name else ""
        if self.has_default and self.evidence is not Evidence.CERTAIN:
            hint += (
                "; the step treats it as empty or uses its default, which can overwrite stored "
                "values, so correct the step or the source, or list the field in "
                "`options.optional_fields`"
            )
        return f"no record has the field `{self.field}`, which step {self.step} reads{hint}"


def is_always_absent(counts: Mapping[str, int], field: str) -> bool:
    """Return whether every list of a source has lacked the field so far."""
    return counts.get(ABSENT + field, 0) >= counts.get(CHECKED, 1)


def kept_for_resume(counts: Mapping[str, int]) -> dict[str, int]:
    """Return the counts that later checks need, because a resume does not read its source again."""
    return {name: count for name, count in counts.items() if name.startswith((ABSENT, CHECKED))}


@lru_cache(maxsize=1_024)
def missing_fields(packed: bytes) -> tuple[MissingField, ...]:
    """Return the fields in a packed tally, most suspect first. A damaged tally has none."""
    try:
        steps = orjson.loads(tally.unpack(packed))[1:] if packed else ()
        missing = [one for _, counts in steps for one in _of_source(counts)]
    except zlib.error, ValueError, TypeError, LookupError, AttributeError:
        return ()
    by_field: dict[str, MissingField] = {}
    for one in sorted(missing, key=lambda one: (list(Evidence).index(one.evidence), not one.step)):
        by_field.setdefault(one.field, one)
    return tuple(by_field.values())[:_FIELDS_MAX]


def mistake_name(text: str, absent_field: str) -> str:
    """Return the name under which a tally keeps a mistake, which may concern an absent field."""
    return MISTAKE + orjson.dumps((text, absent_field)).decode()


@lru_cache(maxsize=1_024)
def warnings(packed: bytes, *, with_mistakes: bool = True) -> tuple[str, ...]:
    """Return a clause for each suspect field and each mistake in a packed tally."""
    suspects = {one.field: one.describe() for one in missing_fields(packed) if one.is_suspect}
    mistakes = _mistakes(packed) if packed and with_mistakes else ()
    return (*suspects.values(), *(text for text, field in mistakes if field not in suspects))


def _mistakes(packed: bytes) -> list[tuple[str, str]]:
    try:
        names = (name for _, counts in orjson.loads(tally.unpack(packed))[1:] for name in counts)
        entries = (orjson.loads(one[len(MISTAKE) :]) for one in names if one.startswith(MISTAKE))
        return [(str(text), str(field)) for text, field in entries][:_FIELDS_MAX]
    except zlib.error, ValueError, TypeError, LookupError, AttributeError:
        return []


def view(packed: bytes, *, with_mistakes: bool = True) -> dict[str, Any]:
    """Return the entries that a packed tally adds to the view of its execution."""
    missing, clauses = missing_fields(packed), warnings(packed, with_mistakes=with_mistakes)
    if not (missing or clauses):
        return {}
    entries = {
        "missing_fields": [one.field for one in missing if one.step],
        "source_warnings": list(clauses),
    }
    return {name: values for name, values in entries.items() if values}


def _of_source(counts: Mapping[str, int]) -> Iterator[MissingField]:
    for name, records in sorted(counts.items()):
        if name.startswith(ABSENT) and is_always_absent(counts, name.removeprefix(ABSENT)):
            yield MissingField(name.removeprefix(ABSENT))
        elif name.startswith(_MISSED):
            field, step, new_name, evidence = orjson.loads(name.removeprefix(_MISSED))
            if evidence == Evidence.CERTAIN or is_always_absent(counts, field):
                if evidence != Evidence.NONE and records >= RECORDS_MIN:
                    evidence = Evidence.CERTAIN
                has_default = DEFAULTED + field in counts
                yield MissingField(field, step, new_name, Evidence(evidence), has_default)

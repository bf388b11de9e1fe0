"""Read retention policies, legal holds and the cutoffs of the processes that they cover.

All three are access records. From the first purge under a policy or hold, a process has cutoffs of
its own. It keeps them afterwards, because each voter's cluster-wide sweep has passed over its rows.
"""

from dataclasses import dataclass
from typing import Final

import orjson

from molecule.cluster.state.records.access import AccessRecords
from molecule.model.runtime.retention_classes import DOCUMENT_CLASSES, RetentionClass

POLICY_KIND: Final = "retention_policy"
"""Named `ENVIRONMENT/PROCESS`, with an empty process for a whole environment."""
HOLD_KIND: Final = "legal_hold"
"""Named `ENVIRONMENT/HOLD`."""
CUTOFFS_KIND: Final = "retention_cutoffs"
"""Named `ENVIRONMENT/PROCESS`. Only the state machine writes these."""

Cutoffs = dict[RetentionClass, int]


@dataclass(frozen=True, slots=True)
class RetentionPolicy:
    """How long finished executions are kept, and how long their documents are."""

    kept_ms: int
    documents_kept_ms: int

    def period_ms(self, name: RetentionClass) -> int:
        """Return the retention period of a class."""
        return self.documents_kept_ms if name in DOCUMENT_CLASSES else self.kept_ms


@dataclass(frozen=True, slots=True)
class LegalHold:
    """A hold on one process, or on a whole environment if `process` is empty."""

    process: str
    reason: str


def policy_of(access: AccessRecords, environment: str, process: str) -> RetentionPolicy | None:
    """Return the policy of a process, or else that of its environment."""
    for name in (process, ""):
        if record := access.get(POLICY_KIND, f"{environment}/{name}"):
            fields = orjson.loads(record.value)
            return RetentionPolicy(fields["kept_ms"], fields["documents_kept_ms"])
    return None


def hold_on(access: AccessRecords, environment: str, process: str = "") -> str:
    """Return the name of a legal hold on a process, or an empty string.

    Without `process`, every hold in the environment counts. That protects queues and tables, which
    the processes share.
    """
    holds = access.kinds.get(HOLD_KIND, {})
    for name in sorted(holds):
        held_environment, _, hold = name.partition("/")
        if held_environment == environment and (
            not process or orjson.loads(holds[name].value)["process"] in ("", process)
        ):
            return hold
    return ""


def is_covered(access: AccessRecords, environment: str, process: str) -> bool:
    """Return whether a policy or a hold replaces all other retention rules for a process."""
    return bool(policy_of(access, environment, process) or hold_on(access, environment, process))


def own_cutoffs(access: AccessRecords, environment: str, process: str) -> Cutoffs | None:
    """Return the cutoffs that a process has instead of the cluster's, if any."""
    record = access.get(CUTOFFS_KIND, f"{environment}/{process}")
    return None if record is None else _decode(record.value)


def all_own_cutoffs(access: AccessRecords) -> dict[tuple[str, str], Cutoffs]:
    """Return the cutoffs of all processes that have their own, by environment and process."""
    records = access.kinds.get(CUTOFFS_KIND, {})
    return {name.partition("/")[::2]: _decode(records[name].value) for name in sorted(records)}


def encode_cutoffs(cutoffs: Cutoffs) -> bytes:
    """Return the value of a record of `CUTOFFS_KIND`."""
    return orjson.dumps({name.value: cutoffs[name] for name in RetentionClass})


def _decode(value: bytes) -> Cutoffs:
    return {RetentionClass(name): at_ms for name, at_ms in orjson.loads(value).items()}

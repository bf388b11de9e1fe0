"""Replicated records of restores, backups and the log archive.

Each restore starts a new generation of the cluster. `restore_commands.py` changes these records. A
cluster that was never restored has the default values.
"""

from dataclasses import asdict, dataclass
from typing import Final

from molecule.wire.v1 import state_pb2

_TOKENS_PER_MS: Final = 1_024
"""An upper bound on the fencing tokens issued per millisecond."""


@dataclass(frozen=True, slots=True)
class FormerReplica:
    """A replica that a promotion removed. `birth` is its data directory ID."""

    node: str
    address: str
    birth: str


@dataclass(frozen=True, slots=True)
class Promotion:
    """The promotion of the standby that started a generation."""

    location: str
    is_protected: bool
    last_contact_ms: int
    former: tuple[FormerReplica, ...]
    earlier_restore_ms: int
    earlier_restore_index: int


@dataclass(frozen=True, slots=True)
class Generation:
    """The period since a restore. `number` is its start time and exceeds all earlier numbers."""

    number: int = 0
    cause: str = ""
    from_ms: int = 0
    """Cluster time of the last entry before the restore; anything later is unknown."""
    from_index: int = 0
    promotion: Promotion | None = None

    @property
    def first_token(self) -> int:
        """A fencing token that exceeds all those of earlier generations."""
        return self.number * _TOKENS_PER_MS

    @property
    def restored_at_ms(self) -> int:
        """The end of the latest period that may have had unrecorded `once` effects, or 0.

        A promotion in protected mode adds no such period.
        """
        if self.promotion is not None and self.promotion.is_protected:
            return self.promotion.earlier_restore_ms
        return self.number

    @property
    def restored_index(self) -> int:
        """The log index that corresponds to `restored_at_ms`."""
        if self.promotion is not None and self.promotion.is_protected:
            return self.promotion.earlier_restore_index
        return self.from_index


@dataclass(frozen=True, slots=True)
class RestoreHold:
    """Marks a deployment that may not run after a restore until an operator releases it."""

    from_ms: int
    serial: int
    """Executions with an acceptance serial up to this one belong to the previous generation."""
    trigger_only: bool = False


@dataclass(frozen=True, slots=True)
class VerifyPeriod:
    """The period after a release in which the effects of input of unknown age are verified."""

    duration_ms: int
    callers_until_ms: int
    trigger_until_ms: int = 0
    """0 until the trigger submits, because its source may be unreachable for any length of time."""


@dataclass(frozen=True, slots=True)
class Backup:
    """The most recent complete backup."""

    node: str = ""
    name: str = ""
    index: int = 0
    size_bytes: int = 0
    made_at_ms: int = 0
    verified_at_ms: int = 0
    key_id: str = ""
    """The key that encrypts the backup; empty if it is unknown."""
    failure: str = ""
    """Why the last attempt since this backup has failed, if one has."""
    failed_at_ms: int = 0
    is_missing: bool = False
    """Whether the node that wrote the backup no longer finds it."""


@dataclass(frozen=True, slots=True)
class ArchivedRange:
    """The gap-free range of the log that is archived next to the backups.

    A backup taken at `since_index` or later can be rolled forward up to `index`.
    """

    since_index: int = 0
    index: int = 0
    through_ms: int = 0
    """Cluster time of the entry at `index`."""


FIRST_GENERATION: Final = Generation()
NO_BACKUP: Final = Backup()
NOT_ARCHIVED: Final = ArchivedRange()


def generation_row(generation: Generation) -> state_pb2.GenerationRow | None:
    """Encode a generation; return None if the cluster was never restored."""
    return state_pb2.GenerationRow(**asdict(generation)) if generation.number else None


def generation_from_row(row: state_pb2.HeaderRow) -> Generation:
    """Decode the generation from the header row."""
    generation = row.generation
    promotion = _promotion(generation.promotion) if generation.HasField("promotion") else None
    return Generation(
        generation.number, generation.cause, generation.from_ms, generation.from_index, promotion
    )


def _promotion(row: state_pb2.PromotionRow) -> Promotion:
    return Promotion(
        row.location,
        row.is_protected,
        row.last_contact_ms,
        tuple(FormerReplica(each.node, each.address, each.birth) for each in row.former),
        row.earlier_restore_ms,
        row.earlier_restore_index,
    )


def backup_row(backup: Backup) -> state_pb2.BackupRow | None:
    """Encode the latest backup; return None if there is none."""
    return state_pb2.BackupRow(**asdict(backup)) if backup.name or backup.failure else None


def backup_from_row(row: state_pb2.HeaderRow) -> Backup:
    """Decode the latest backup from the header row."""
    backup = row.backup
    return Backup(
        backup.node,
        backup.name,
        backup.index,
        backup.size_bytes,
        backup.made_at_ms,
        backup.verified_at_ms,
        backup.key_id,
        backup.failure,
        backup.failed_at_ms,
        backup.is_missing,
    )


def archived_row(archived: ArchivedRange) -> state_pb2.ArchivedRow | None:
    """Encode the archived range; return None if the log is not archived."""
    return state_pb2.ArchivedRow(**asdict(archived)) if archived.index else None


def archived_from_row(row: state_pb2.HeaderRow) -> ArchivedRange:
    """Decode the archived range from the header row."""
    archived = row.archived
    return ArchivedRange(archived.since_index, archived.index, archived.through_ms)


def hold_row(held: RestoreHold | None) -> state_pb2.HeldRow | None:
    """Encode the record that blocks a deployment after a restore; None if there is none."""
    return state_pb2.HeldRow(**asdict(held)) if held is not None else None


def hold_from_row(row: state_pb2.DeploymentRow) -> RestoreHold | None:
    """Decode the record that blocks a deployment after a restore, if its row has one."""
    if not row.HasField("held"):
        return None
    return RestoreHold(row.held.from_ms, row.held.serial, row.held.trigger_only)


def verify_period_row(period: VerifyPeriod | None) -> state_pb2.VerifyPeriodRow | None:
    """Encode a deployment's verification period; None if there is none."""
    return state_pb2.VerifyPeriodRow(**asdict(period)) if period is not None else None


def verify_period_from_row(row: state_pb2.DeploymentRow) -> VerifyPeriod | None:
    """Decode a deployment's verification period, if its row has one."""
    if not row.HasField("verify_period"):
        return None
    period = row.verify_period
    return VerifyPeriod(period.duration_ms, period.callers_until_ms, period.trigger_until_ms)

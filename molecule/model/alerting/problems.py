"""Name the problems that a cluster reads from its replicated state."""

from enum import StrEnum


class ProblemName(StrEnum):
    """A kind of problem. Each has an alert of the same name, except for `NO_BACKUP`."""

    NODE_DOWN = "NodeDown"
    WORK_HELD = "WorkHeld"
    PROCESS_PAUSED = "ProcessPaused"
    TRIGGER_PAUSED = "TriggerPaused"
    BACKUP_FAILED = "BackupFailed"
    BACKUP_MISSING = "BackupMissing"
    NO_BACKUP = "NoBackup"

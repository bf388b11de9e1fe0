"""Collect what an attempt has to report to the write log."""

from molecule.wire.v1.write_log_pb2 import WriteEntry, WriteReport


class WriteReports:
    """Every command repeats a fact until one has been applied, because commands can overtake."""

    __slots__ = ("ended", "has_read", "unclaimed")

    def __init__(self) -> None:
        self.unclaimed: dict[int, WriteEntry] = {}
        self.ended: dict[int, WriteEntry] = {}
        self.has_read = False

    def __bool__(self) -> bool:
        return bool(self.unclaimed or self.ended or self.has_read)

    def fill(self, report: WriteReport) -> None:
        """Add the facts to a command."""
        report.unclaimed.extend(self.unclaimed.values())
        report.ended.extend(self.ended.values())
        report.has_read, self.has_read = self.has_read, False

    def acknowledge(self, report: WriteReport) -> None:
        """Forget the facts of a command that was applied."""
        for entry in report.unclaimed:
            self.unclaimed.pop(entry.number, None)
        for entry in report.ended:
            self.ended.pop(entry.number, None)

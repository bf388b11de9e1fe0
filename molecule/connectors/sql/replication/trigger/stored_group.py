"""Commit the record of a trigger group together with its submission, or neither of them."""

from molecule.component.triggering import (
    GroupProgress,
    GroupRecord,
    TriggerContext,
    TriggerSubmission,
)


class StoredGroup:
    """A group whose writes fail if an abandoned earlier write was committed after all."""

    def __init__(self, context: TriggerContext, group: str, progress: GroupProgress) -> None:
        self._context = context
        self.id = group
        self._through, self.name = progress.through, progress.name

    async def write(self, name: str, *submissions: TriggerSubmission) -> None:
        """Commit the record, unless it is unchanged."""
        if name != self.name:
            record = GroupRecord(
                self.id, name, self._through + 1, closed=False, is_conditional=True
            )
            await self._context.submit(submissions, record)
            self._through, self.name = record.through, name

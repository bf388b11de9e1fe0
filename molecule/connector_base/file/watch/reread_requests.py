"""Move failed files back into the watched folder at an operator's request.

A request restarts the trigger, so only a start needs to look for one.

Invariant: a request is deleted only after its file is back, or a dead letter says why it is not.
"""

import hashlib

from molecule.component.triggering import GroupRecord, TriggerContext
from molecule.connector_base.file.watch.archiving import Archiver
from molecule.connector_base.file.watch.folder_scanner import FileVersion, StableFile
from molecule.connector_base.file.watch.moved_files import FILES_MAX, MovedFile
from molecule.connector_base.support.lenient_utf8 import escape_invalid_bytes
from molecule.model.runtime import trigger_offsets


async def carry_out(context: TriggerContext, archiver: Archiver) -> None:
    """Move the requested files back, and delete the requests."""
    group = trigger_offsets.rereads_group(context.environment, context.process)
    requests = await context.group(group)
    if not requests.known:
        return
    for wanted in trigger_offsets.files_to_reread(requests.name):
        named = archiver.moved.with_name(wanted)
        file = named[-1] if named else archiver.moved.with_digest(wanted)
        if problem := await _move_back(context, archiver, file):
            digest = hashlib.sha256(f"reread {wanted}".encode()).hexdigest()
            unread = StableFile(file.name if file else wanted, FileVersion(0, 0), digest)
            reason = f"the file was not read again, because {problem}"
            await archiver.report_unread(unread, escape_invalid_bytes(reason))
    await context.submit((), GroupRecord(group, requests.name, requests.through, closed=True))
    await context.settle_group(group)


async def _move_back(context: TriggerContext, archiver: Archiver, file: MovedFile | None) -> str:
    """Return why a file cannot be moved back, or "" if nothing is left to do."""
    if file is None:
        return f"it is not among the last {FILES_MAX:,} files that the trigger has moved"
    if file.is_completed:
        name = escape_invalid_bytes(file.name)
        context.report_warning(f"{name}: was not read again, because it has completed")
        return ""
    folder = archiver.folder
    try:
        is_taken = await folder.stat(file.name) is not None
        if not file.to or await folder.stat(file.to) is None:
            # An interrupted run may have moved it already.
            return "" if is_taken else "it is no longer in the `failed` folder"
        if is_taken:
            return f"the watched folder has another file of its name; it is still at {file.to}"
        await folder.move(file.to, file.name, None)
    except OSError as error:
        return f"it cannot be moved from {file.to}: {error.strerror or error}"
    return ""

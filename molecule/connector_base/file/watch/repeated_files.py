"""Tell a file that is only sent again from one that restores the content of an earlier file.

Equal content has equal idempotency keys, so the cluster runs it once. Content that returns after
another file has run gets a new prefix for its keys, which its later resends share.

Invariant: a new prefix is saved before anything is submitted with it.
"""

import hashlib
from dataclasses import dataclass, field
from typing import Final

from molecule.connector_base.file.watch.folder_scanner import StableFile
from molecule.connector_base.file.watch.moved_files import MovedFiles

_UNMOVED_MAX: Final = 20_000


@dataclass(slots=True)
class RepeatedFiles:
    """The decisions about duplicates in one run of a trigger."""

    moved: MovedFiles
    restores: bool
    """Whether content that returns runs again."""
    _names: dict[str, str] = field(default_factory=dict)
    """The name of each content that was submitted and not moved, by digest."""
    _digests: dict[str, str] = field(default_factory=dict)
    """The last submitted content of each of those names."""
    waiting: dict[str, StableFile] = field(default_factory=dict)
    """The files that restore content which is still in progress, by name."""

    def on_submitted(self, file: StableFile) -> None:
        """Note the content that a name has now."""
        self._names[file.digest], self._digests[file.name] = file.name, file.digest
        self.waiting.pop(file.name, None)
        for known in (self._names, self._digests):
            if len(known) > _UNMOVED_MAX:
                del known[next(iter(known))]

    def on_moved(self, file: StableFile) -> None:
        """Forget a file that has left the folder."""
        self._names.pop(file.digest, None)
        self._digests.pop(file.name, None)
        if self.is_resent(file):
            self.moved.resent.remove(arrival(file))

    def on_twin(self, file: StableFile) -> None:
        """Note a file that must wait, because an earlier one with its content is in progress."""
        if self.is_resent(file):
            return
        if file.digest == self.moved.latest:
            self.moved.resent.append(arrival(file))
        elif self.restores:
            self.waiting[file.name] = file

    def is_replaced(self, digest: str) -> bool:
        """Return whether content was submitted, and then overwritten before it was moved."""
        return digest in self._names and self._digests.get(self._names[digest]) != digest

    def is_resent(self, file: StableFile) -> bool:
        """Return whether a file repeated the latest one when it was found."""
        return bool(self.moved.resent) and arrival(file) in self.moved.resent

    def repeats_latest(self, file: StableFile) -> bool:
        """Return whether no other file has run between a file and its original."""
        return file.digest == self.moved.latest or self.is_resent(file)

    async def key_prefix(self, file: StableFile, now_ms: int, *, is_started: bool) -> str:
        """Return the prefix of a file's idempotency keys. Raises `OSError`."""
        moved, earlier = self.moved, self.moved.with_digest(file.digest)
        # A failed file that returns was put back, so only its failed executions run again.
        has_run = self.is_replaced(file.digest) or (earlier is not None and earlier.is_completed)
        if self.restores and has_run and not (is_started or self.repeats_latest(file)):
            before = moved.latest, moved.key_prefixes
            others = {key: one for key, one in moved.key_prefixes.items() if key != file.digest}
            prefix = f"{now_ms}-{arrival(file)}"
            moved.latest, moved.key_prefixes = file.digest, others | {file.digest: prefix}
            try:
                await moved.save()
            except OSError:
                moved.latest, moved.key_prefixes = before
                raise
        return moved.key_prefixes.get(file.digest, "")


def arrival(file: StableFile) -> str:
    """Return a key prefix that tells files with the same content apart by their name and time."""
    identity = f"{file.display_name}/{file.version.modified_ns}"
    return f"{hashlib.blake2b(identity.encode(), digest_size=8).hexdigest()}/"

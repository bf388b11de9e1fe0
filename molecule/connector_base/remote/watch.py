"""The spec and base class of the trigger that starts executions for new files on a server."""

from collections.abc import Callable
from typing import Final

from molecule.component.config import Config
from molecule.component.spec import Example, Spec
from molecule.connector_base.file.watch.file_trigger import ACROSS_FAILOVER, FIELDS, FileTrigger
from molecule.connector_base.file.watch.folder_scanner import WatchedFolder
from molecule.connector_base.remote.connector import RemoteFiles
from molecule.connector_base.remote.watched_folder import RemoteFolder
from molecule.model.errors import InvalidConfig

_SECOND_MS: Final = 1_000


def watch_spec(connector: str) -> Spec:
    """Return the spec of the `watch` trigger for a connector type."""
    return Spec(
        title="New file",
        main_fields=("format", "charset", "per"),
        search_terms=("csv", "excel", "xlsx", "json", "xml", "parquet", "avro", "poll"),
        summary=(
            "Watch a remote folder for new files, and start one execution per record or per file."
        ),
        fields=FIELDS,
        connection=True,
        reads_outside=True,
        errors=(
            "A bad record becomes a dead letter with its line number. A file that is "
            "unreadable or larger than `copy_bytes_max` moves to the `after.failed` "
            "folder. A file with a line break in its name is ignored. The trigger is "
            "`failing` while the server or the folder is unavailable."
        ),
        across_failover=ACROSS_FAILOVER,
        example=Example(
            config=f"""
                type: {connector}.watch
                connection: inbox
                pattern: flights-*.csv.gz
                format: csv
                compression: gzip
                per: document
                if_same_name: correction
                after: {{completed: {{move: done/}}, failed: {{move: failed/}}}}
            """,
        ),
    )


class RemoteWatch(FileTrigger, standard=True):
    """Base class of the triggers that watch a folder on a file server."""

    def __init__(self, config: Config) -> None:
        super().__init__(config)
        if config.duration_ms("stable_for") < _SECOND_MS:
            raise InvalidConfig(
                "stable_for: must be at least 1s, because servers report times in whole seconds"
            )

    def folder(self, client: RemoteFiles) -> WatchedFolder:
        """Return the connection's root folder."""
        return RemoteFolder(client, self.matches)

    def _shared_folder(self, client: RemoteFiles, matches: Callable[[str], bool]) -> WatchedFolder:
        return RemoteFolder(client, matches)

    def _can_share(self) -> bool:
        # An extension's own `folder` may depend on the trigger's fields.
        return super()._can_share() and type(self).folder is RemoteWatch.folder

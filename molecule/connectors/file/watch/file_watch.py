"""The `file.watch` trigger: start executions for new files in a local folder."""

from molecule.component.registry import trigger
from molecule.component.spec import Example, Spec
from molecule.connector_base.file.watch.file_trigger import ACROSS_FAILOVER, FIELDS, FileTrigger
from molecule.connector_base.file.watch.folder_scanner import WatchedFolder
from molecule.connectors.file.connector import File
from molecule.connectors.file.watch.local_folder import LocalFolder


@trigger(
    "file.watch",
    Spec(
        title="New file",
        main_fields=("format", "charset", "per"),
        search_terms=("csv", "excel", "xlsx", "json", "xml", "parquet", "avro", "poll"),
        summary="Watch a folder for new files, and start one execution per record or per file.",
        fields=FIELDS,
        connection=True,
        backpressure="submit",
        reads_outside=True,
        errors=(
            "A bad record becomes a dead letter with its line number, and an unreadable "
            "file moves to the `after.failed` folder. The trigger is `failing` while the "
            "folder is missing."
        ),
        across_failover=ACROSS_FAILOVER,
        api_category="watch",
        example=Example(
            config="""
                type: file.watch
                connection: inbox
                pattern: flights-*.csv.gz
                format: csv
                compression: gzip
                per: document
                if_same_name: correction
                after: {completed: {move: done/}, failed: {move: failed/}}
            """,
        ),
    ),
)
class FileWatch(FileTrigger, standard=True):
    """Watches a folder on this node's file system."""

    name = "file.watch"

    def folder(self, client: File) -> WatchedFolder:
        """Return the connection's root folder."""
        return LocalFolder(client.root)

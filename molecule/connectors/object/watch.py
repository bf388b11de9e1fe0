"""The `object.watch` trigger: start executions for new objects under a prefix."""

from molecule.component.registry import trigger
from molecule.component.spec import Example, Field, Spec
from molecule.connector_base.file.watch.file_trigger import ACROSS_FAILOVER, FIELDS, FileTrigger
from molecule.connector_base.file.watch.folder_scanner import WatchedFolder
from molecule.connectors.object.connector import ObjectClient
from molecule.connectors.object.watched_folder import ObjectFolder


@trigger(
    "object.watch",
    Spec(
        title="New object",
        main_fields=("format", "charset", "per"),
        search_terms=("csv", "excel", "xlsx", "json", "xml", "parquet", "avro", "poll"),
        summary=(
            "Watch a bucket for new objects, and start one execution per record or per object."
        ),
        fields={
            **FIELDS,
            "stable_for": Field.duration(
                "How long an object must stay unchanged before it is read. Objects "
                "appear atomically, so no delay is needed.",
                default="0s",
            ),
            "every": Field.duration(
                "Polling interval. Each poll is a request to the object store.", default="10s"
            ),
        },
        connection=True,
        backpressure="submit",
        reads_outside=True,
        errors=(
            "A bad record becomes a dead letter with its line number. An object that is "
            "unreadable or larger than `copy_bytes_max` moves to the `after.failed` "
            "folder. The trigger is `failing` while the store is unreachable."
        ),
        across_failover=(
            f"{ACROSS_FAILOVER} The next node completes an interrupted move (copy, then delete)."
        ),
        api_category="watch",
        example=Example(
            config="""
                type: object.watch
                connection: lake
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
class ObjectWatch(FileTrigger, standard=True):
    """Watches the objects directly under the connection's prefix."""

    name = "object.watch"

    def folder(self, client: ObjectClient) -> WatchedFolder:
        """Return the connection's prefix as a watched folder."""
        return ObjectFolder(client)

"""The `dedup` step: process duplicate documents only once across executions."""

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, ClusterKeys, Reply, Request, StepContext
from molecule.component.data_flow import DataFlow, Extent, Records
from molecule.component.purposes import Purpose
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.errors import StepError


@operation(
    "dedup",
    Spec(
        title="Process only once",
        icon="funnel",
        search_terms=("duplicates", "deduplicate", "idempotent"),
        summary="Pass on a document only if no other document has claimed its key.",
        fields={
            "key": Field.expression("Expression for the key that identifies duplicates.").as_key(),
            "scope": Field.text(
                "Namespace of the keys, shared by all processes in the environment.",
                default="default",
            ),
            "window": Field.duration(
                "How long a key stays claimed after the execution that claimed it completes.",
                default="1d",
            ),
            "duplicate": Field.choice(
                "Action for a duplicate: `drop` discards it, and `report` passes it on "
                "with `{duplicate, execution}` available to `output`.",
                ("drop", "report"),
                default="drop",
            ),
            "in_progress": Field.choice(
                "Action when an unfinished execution holds the key: treat the document "
                "as a duplicate, or fail with a retryable error. If that execution then fails, "
                "its repair delivers the record.",
                ("duplicate", "fail"),
                default="duplicate",
            ),
        },
        effect=None,
        inside="cluster",
        of_whole=True,
        errors=(
            "`transient.definite` (`under_way`): an unfinished execution holds the key, "
            "and `in_progress` is `fail`; or a cancelled one has not stopped yet. `limit`: the "
            "number of claimed keys has reached `claims_max` or `stored_keys_max`. "
            "`data`: the key is not a string."
        ),
        across_failover=(
            "The document keeps its claim on the key after a failover or a redrive, so "
            "it is not treated as its own duplicate."
        ),
        example=Example(
            config="{type: dedup, key: id, window: 1h}",
            given=({"id": "A1"},),
            gives=(
                (
                    "claim A1",
                    {"scope": "default", "key": "A1", "window_ms": 3_600_000, "wait": False},
                ),
            ),
        ),
    ),
)
class Dedup(CoreCapabilities, standard=True):
    """Claims a key in the cluster.

    The window starts when the execution completes. If it does not complete, the key is released.
    """

    purpose = Purpose.HOUSEKEEPING
    path_settings = ()
    claims_keys = True
    effect = Effect.IDEMPOTENT
    takes_own_properties = True

    def __init__(self, config: Config) -> None:
        self.key = config.expression("key")
        self.scope = config.text("scope")
        self.window_ms = config.duration_ms("window")
        self.passes_duplicates = config.text("duplicate") == "report"
        self.waits = config.text("in_progress") == "fail"
        self.default_output = "keep"
        self.data_flow = DataFlow(
            Extent.AS_INPUT if self.passes_duplicates else Extent.CHANGES,
            Records.FILTERS,
            reads_document=False,
        )

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request that claims the key in its scope."""
        key = self.key.text(document, context.names)
        return Request(
            f"claim {key}",
            {"scope": self.scope, "key": key, "window_ms": self.window_ms, "wait": self.waits},
        )

    async def perform(self, client: ClusterKeys, request: Request, call: CallContext) -> Reply:
        """Claim the key, or report that another execution holds it."""
        call.before_send()
        try:
            claim = await client.claim(**request.body, effect_key=call.effect_key)
        except StepError as error:
            if error.error_code != "claims_max":
                raise
            raise StepError(
                f"{error.message}; to remove duplicates only within one list, use the step "
                "`distinct`, which claims no keys",
                error_class=error.error_class,
                error_code=error.error_code,
            ) from None
        is_duplicate = claim.answer == "duplicate"
        result = {"duplicate": is_duplicate, "execution": claim.value}
        if is_duplicate and not self.passes_duplicates:
            return Reply((), f"{request.target}: duplicate of {claim.value}", ends=True)
        return Reply((result,), request.target)

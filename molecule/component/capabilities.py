"""The declarations from which the parser, the engine and the worker decide how to run a component.

A `Spec` describes a type of component. Capabilities describe one configured instance.
"""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Final

from molecule.component.clients.queue_clients import EndSubscription
from molecule.component.http.listener_protocols import ListenerApi
from molecule.component.purposes import Purpose, Store, TransactionRole
from molecule.model.types.shapes import UNKNOWN, Shape

if TYPE_CHECKING:
    from molecule.component.batches.table_uses import CheckTables
    from molecule.component.contract import Request
    from molecule.component.data_flow import ReturnedColumns
    from molecule.component.doubts import FindDoubts
    from molecule.component.keys.mapped_keys import MappedKeys
    from molecule.component.mappings.named_fields import NamedFields
    from molecule.component.sync.sides import SyncSide
    from molecule.component.writes import Writes
    from molecule.expression.expression import Expressions
    from molecule.expression.names import Names
    from molecule.model.document import Document

_STANDARD_MARK: Final = "__molecule_standard__"


class Capabilities:
    """Base class of the steps, operations, triggers and connectors that change these defaults.

    Set an attribute on the class, or in the constructor if it depends on the configuration.

    The class keyword `standard=True` sets `names_its_inputs`, `follows_conventions`,
    `takes_tagged_values` and `polls_regularly`. Subclasses do not inherit the keyword.
    """

    def __init_subclass__(cls, *, standard: bool = False, **options: Any) -> None:
        super().__init_subclass__(**options)
        if standard:
            setattr(cls, _STANDARD_MARK, True)

    # Any component
    extras: tuple[str, ...] = ()
    """The optional extras that a node needs to run the component."""
    overlap_hazard: str = ""
    """Why two attempts must not overlap, as in "runs messages in order". Bars `fast_failover`."""
    input_shape: Shape | None = None
    """The shape that the component requires of one record."""
    output_shape: Shape | None = None
    """The shape of one document that the component outputs."""
    takes_tagged_values: bool = False
    """The component gets values without a copy, so a string or number may be of a subclass that
    carries its type, and each row of a batch may have its own properties. The component sets the
    types of its output itself.
    """
    has_columns: bool = False
    """Every row of the output has the same fields."""

    # Steps and operations
    fails_alone: bool = False
    """An invalid document fails alone unless the step sets `on_error`, as with a schema."""
    uses_parts: bool = False
    """The step reads or stores large content through `StepContext.parts`."""
    takes_long_lists: bool = False
    """The list step implements `process_long_list` for this configuration."""
    takes_own_properties: bool = False
    """The rows of one batch of a `LongList` may have different properties."""
    carries_state: bool = False
    """The result for a document depends on the earlier ones, so a redrive needs their state."""
    names_its_inputs: bool = False
    """Only the expressions in the step's settings read single fields, properties, `$parent` and
    variables such as `$trigger`. Its code reads nothing but their results and the whole document.
    """
    follows_conventions: bool = False
    """The step's declarations, including inherited ones, describe all that it does. It evaluates
    expressions against its input document, except as `DataFlow.reads` says. Its settings `schema`,
    `format`, `layout` and `rows` mean what they mean in built-in steps.
    """
    discards_documents: bool = False
    """The step may drop a document, or replace it by a report, without an error."""
    keeps_values: bool = False
    """The documents that the step outputs have the values with which they arrived."""
    path_settings: tuple[str, ...] | None = None
    """The templates from which the operation builds a file path or a URL. None means any."""
    purpose: Purpose = Purpose.OTHER
    """Why a process has the step. `CONVERT`, `LOOK_UP`, `REPORT` and `HOUSEKEEPING` fit any step.
    The others imply the settings of a built-in step, so this base class treats them as `OTHER`.
    """
    named_fields: "NamedFields | None" = None
    """The fields of the step's mapping. The parser tells them where their records come from."""

    # Operations that read
    reads_batches: bool = False
    """The operation can read a long list in batches, through `CallContext.list_builder`."""
    reads_ahead: bool = False
    """The pure operation can answer `CallContext.upcoming` together with the current request."""
    looks_up_batches: bool = False
    """`perform_rows` returns the result of each row in `Reply.upcoming`."""
    is_paged: bool = False
    """The operation requests each page separately, through `Reply.next_request`."""
    outputs_one_list: bool = False
    """A list in a test's `answers` is one result, and not one result for each item."""
    reads_independently: bool = False
    """If the step is pure, the requests of its documents may be in flight together."""

    # Operations that write
    writes_batches: bool = False
    """The operation implements `BatchOperation` for this configuration."""
    replays_batches: bool = False
    """Sending a series of its requests again changes neither the target nor which rows fail."""
    adapts_target: bool = False
    """The operation creates or changes columns to fit all the rows of a request."""
    writes_jointly: bool = False
    """One request writes all documents of the step; see `JointOperation`."""
    joins_rows: bool = False
    """That request reads its documents by column and may refuse some; see `JointRows`."""
    clears_when_empty: bool = False
    """A replacement removes the old rows if its list is empty."""
    runs_when_empty: bool = False
    """The step runs even without documents, because its list replaces the target's rows."""
    needs_all_rows: bool = False
    """The step is a replacement that no row may miss, even after a handled error."""
    accepts_lost_rows: bool = False
    """The user allows such a replacement although rows were set aside before it."""
    applies_changes: bool = False
    """The step can replace, update and delete the rows of a replicated table; see `Write`."""
    sends_document: bool = False
    """The imported operation sends the document itself as the body of its request."""
    reports_items: bool = False
    """One request has several items, and a repair must send only its `failed_records` again."""
    reapplies_writes: bool = False
    """A repeated request sets its record again, although its effect key was used before."""
    relies_on_effect_key: bool = False
    """The write is idempotent only because the target recognises a repeated effect key."""
    polls_outcome: bool = False
    """After its first request, a `once` operation only asks how that request ended."""
    waits_out_outages: bool = False
    """The default retries last until the target is available again."""
    was_idempotent: bool = False
    """A process that asks for repeats of this `once` operation gets a warning, not an error."""
    notifies_people: bool = False
    """The write informs a person, so a catch that uses it has not saved the failed row."""

    # Triggers
    consumes_input: bool = False
    """The source never offers accepted input again, even to a cluster that has lost its state."""
    can_start_at_end: bool = False
    """The trigger keeps its position in the cluster, and obeys `TriggerContext.first_position`."""
    delivers_rows_once: bool = False
    """The trigger moves its cursor past each row, so a row that a catch skips is dead-lettered."""
    event_key: str = ""
    """If each state of a record is an event, even its deletion, the expression for its key."""
    polls_regularly: bool = False
    """The trigger calls `TriggerContext.wait` between its polls, so a long silence is a stall."""
    only_starts: bool = False
    """The trigger's single input may only start a read, without being a record."""
    mixes_tables: bool = False
    """The executions hold the rows or changes of different tables."""

    # Connectors
    uses_only_http: bool = False
    """The connector sends everything through the SDK's HTTP client. Set this on the class."""


class _TrueIfStandard:
    """The default of a promise about a class's own code, which a subclass may have replaced."""

    def __get__(self, instance: object, owner: type) -> bool:
        return _STANDARD_MARK in owner.__dict__


for _name in ("names_its_inputs", "follows_conventions", "takes_tagged_values", "polls_regularly"):
    setattr(Capabilities, _name, _TrueIfStandard())


class CoreCapabilities(Capabilities):
    """The further declarations of components that the engine partly implements. Not in the SDK."""

    # The analysis of a process, together with the attribute `data_flow`
    reads_store: Store | None = None
    writes_store: Store | None = None
    clears_store: Store | None = None
    reads_context: bool = False
    """The step reads variables such as `$error` without an expression."""
    reads_together: bool = False
    """One request gives each of `CallContext.upcoming` the result that it would get alone."""
    adapts_only_alone: bool = False
    """With `CallContext.is_shared`, the operation refuses batches instead of changing columns."""
    is_quick: bool = False
    """The step only computes, usually quickly, and only the commit makes its output visible."""
    handles_files: bool = False
    """The component watches, reads or changes files or objects."""
    downloads: bool = False
    """The operation stores a response without reading it."""
    transfers: bool = False
    """The operation reports the bytes that it moves, which extends a default timeout."""
    find_doubts: "FindDoubts | None" = None
    """Names the signs of a wrong result in a successful reply, during the first runs."""
    replicates: bool = False
    """The trigger chooses a table to copy, or the step outputs the rows of that table."""
    fixed_table: str = ""
    """The only table that the operation writes, if its `writes` names no target."""
    later_writes: "tuple[Writes, ...] | None" = None
    """Unless it is None, the parser sets it to the writes of later steps on the connection."""

    # The meaning of settings
    result_setting: str = ""
    """The setting whose value is the result, or the list of results."""
    typed_settings: tuple[str, ...] = ()
    """The settings that declare a shape without being a schema."""
    route_setting: str = ""
    """The setting that names a notification route."""

    # Control flow
    retries: int = 0
    """The number of times that the block may run its body again."""
    fallback_path: str = ""
    """The path of the documents that meet no condition."""
    responds: bool = False
    """The step sets the response to the execution's caller."""
    calls_process: bool = False
    """The block runs another process inside the same execution."""
    starts_process: bool = False
    """The operation starts an execution of the process that its setting `process` names."""
    each: bool = False
    """The block catches the failure of each document separately."""
    takes_unread: bool = False
    """The reader before this block passes it the rows that it has rejected."""
    at_once: int = 1
    """The number of the block's paths or iterations that run concurrently."""
    spread: bool = False
    """Each iteration runs as a child execution."""
    feeds_back: bool = False
    """Each iteration receives the output of the previous one."""
    into: str | None = None
    """The field of each input that receives the block's result."""
    default_into: str = ""
    """The field that receives the step's result unless it sets `output`."""
    returned_columns: "ReturnedColumns | None" = None
    """Set if the write outputs columns that the process has asked for."""
    joins_source: bool = False
    """The block's first path runs once, and its second joins the inputs with that path's output."""
    source_mark: str = ""
    """For that join: the string that only the ids of the source's documents contain."""
    only_routes: bool = False
    """The step sends each document down one path, unchanged."""
    ends_path: bool = False
    """The step stops or returns its documents."""
    ends_process: bool = False
    """The step ends only the called process that contains it."""
    copies: bool = False
    """The step returns copies, and its documents continue."""
    raises_error: bool = False
    """The step's purpose is to fail its documents."""
    offers_choice: bool = False
    """A person chooses between several answers. The attribute `rejecting` has the negative ones."""
    asks_once_per: "Expressions | None" = None
    """The fields of the record about which an approval asks once, whichever run brings it.
    The cluster keeps the decision for the step's attribute `keeps_decision_ms`.
    """
    awaits_signal: bool = False
    """The step waits for a signal that is addressed to its execution."""
    due_time: "Callable[[Document, Names], int] | None" = None
    """Computes the time until which the step holds a document, unless that is a fixed delay.
    The step's attribute `waits_until_instant` says whether it is given as an instant.
    """
    waits_for_end: bool = False
    """The operation waits for the executions that it starts."""
    unverified_part: "Callable[[Request, object], str] | None" = None
    """For a write of several requests: why a result of `verify` does not show its last, or ""."""

    # Effects on rows
    only_logs: bool = False
    """The results of the step's expressions reach nothing but the timeline."""
    maps_fields: bool = False
    """The step computes its output fields from the expressions in its setting `to`."""
    row_mapping: "Expressions | None" = None
    """The only expressions of `process_rows` or `prepare_rows`, which pass them to `map_rows`."""
    drops_unmatched: bool = False
    """An input that is missing from the list step's output was dropped, and not merged."""
    sees_each: bool = False
    """The list step's result for a document does not depend on the other documents."""
    sorts_rows: bool = False
    """The step defines a new order for its list."""
    packs_rows: bool = False
    """The step puts many rows into one document, which then succeed or fail together."""
    runs_scripts_ahead: bool = False
    """`run_scripts_ahead` takes the documents and contexts before `process` gets each of them."""

    # Batched writes
    returns_results: bool = False
    """The write's `perform_rows` returns one value for each document in `Reply.upcoming`."""
    shares_intents: bool = False
    """A `once` write may batch a short list too, and honours the `checks_each_row` and
    `save_results` of its call.
    """
    batches_lists: bool = False
    """`perform_rows` also takes documents whose request body is a list of rows."""

    # Batched loops
    check_tables: "CheckTables | None" = None
    """Set if the operation only uses the tables of a database. Its method `all_tables` returns
    their names, or None if they are unknown.
    """

    # Transactions
    transaction_role: TransactionRole = TransactionRole.SEPARATE

    # Deployment
    refusal: str = ""
    """Why a new deployment must refuse the step, as `field: problem; fix`. A stored version still
    opens, so the operation must fail where it would do harm.
    """

    # Message batches
    writes_in_order: bool = False
    """The operation implements `OrderedOperation` for this configuration."""

    # State in the cluster
    synchronizes: bool = False
    """The operation has a `declaration` of a sync, and its client is a `SyncHost`."""
    cursor: object = None
    """The settings of an incremental read, whose position the cluster stores."""
    claims_keys: bool = False
    """The step claims each document's key, and the claims are released if the execution fails."""
    mapped_keys: "MappedKeys | None" = None
    """The step's mapping, in which the parser selects the fields that later keys read."""
    compares_baseline: bool = False
    """The step compares its list, by the setting `by`, with that of the last completed run."""
    leases_items: bool = False
    """The step takes items from a queue, which return to it if the execution fails."""
    writes_ahead: bool = False
    """The step can write the key table rows of `CallContext.upcoming` with one commit."""
    hands_over: bool = False
    """The step stores its documents durably for another execution."""
    sends_signal: bool = False
    """The step sends a signal, which may end the wait of another execution."""
    gathers_executions: bool = False
    """The step ends its documents, and a new execution continues with the completed list."""
    uses_site_outbox: bool = False
    """The step writes to the outbox for other sites, which may be full or lost in a restore."""

    # Triggers
    is_called: bool = False
    """The process runs only inside the executions of other processes."""
    serves_api: bool = False
    """The listener has path parameters, responses and the method `openapi`."""
    serves_tool: bool = False
    """The trigger's attribute `tool` describes it to AI agents."""
    receives_from_sites: bool = False
    """The trigger takes its input from the sites in its setting `from`."""
    is_schedule: bool = False
    """The trigger fires at the times that its method `upcoming` returns."""
    polls_cluster_queue: bool = False
    """The trigger takes its input from a queue in the cluster's own state."""
    hearing: EndSubscription | None = None
    """The process whose finished executions the trigger subscribes to."""
    api: ListenerApi | None = None
    """The requests and responses that a listener declares."""

    @property
    def trigger_shape(self) -> Shape:
        """The shape of `$trigger`."""
        return UNKNOWN

    @property
    def response_shapes(self) -> Mapping[int, Shape]:
        """The shape of each declared response's body, by status."""
        return {}


class Transfers:
    """Declares `transfers` for an SDK class whose subclasses may use that name for other things."""


_MARKERS: Final = frozenset(
    {"joins_rows", "polls_outcome", "reads_ahead", "was_idempotent", "writes_ahead"}
)
"""The attributes that count in a class without the base class whatever their value is."""
_OF_ANY_CLASS: Final = _MARKERS | {
    *("extras", "overlap_hazard", "input_shape", "output_shape", "fails_alone", "uses_parts"),
    *("takes_long_lists", "takes_own_properties", "carries_state", "reads_batches", "is_paged"),
    *("looks_up_batches", "outputs_one_list", "writes_batches", "writes_jointly", "cursor"),
    *("runs_when_empty", "sends_document", "relies_on_effect_key", "waits_out_outages"),
    *("uses_only_http", "each", "at_once", "spread", "feeds_back", "into", "default_into"),
    *("ends_process", "copies", "sees_each", "hearing", "api", "trigger_shape", "response_shapes"),
}
"""The attributes that are read from any class. Never add one, because an extension without the
base class may use that name for something else.
"""
_OPEN_PURPOSES: Final = (Purpose.CONVERT, Purpose.LOOK_UP, Purpose.REPORT, Purpose.HOUSEKEEPING)
_DEFAULTS: Final = CoreCapabilities()


class _Adapter(CoreCapabilities):
    """A view of a component that has only the SDK's base class, or none."""

    def __init__(self, component: object) -> None:
        self.component = component
        self.has_base_class = isinstance(component, Capabilities)
        self.transfers = isinstance(component, Transfers)


def _forwarded(name: str) -> property:
    default, is_of_any_class = getattr(_DEFAULTS, name), name in _OF_ANY_CLASS

    def read(adapter: _Adapter) -> Any:
        if not adapter.has_base_class and name in _MARKERS:
            return hasattr(adapter.component, name)
        if adapter.has_base_class or is_of_any_class:
            value = getattr(adapter.component, name, default)
            if name == "purpose" and not any(value is one for one in _OPEN_PURPOSES):
                return default
            return bool(value) if default is False else value
        return default

    return property(read, lambda adapter, value: setattr(adapter.component, name, value))


for _name in _OF_ANY_CLASS.union(Capabilities.__annotations__):
    setattr(_Adapter, _name, _forwarded(_name))


def capabilities_of(component: object) -> CoreCapabilities:
    """Return the declarations of a component, or those of a connector's class."""
    return component if isinstance(component, CoreCapabilities) else _Adapter(component)


def sync_side_of(connector_class: object) -> "type[SyncSide] | None":
    """Return the class with which a connector is a side of a sync, if it declares one."""
    from molecule.component.sync.sides import SyncSide

    # An extension may use the name for something else.
    side = getattr(connector_class, "sync_side", None)
    return side if isinstance(side, type) and issubclass(side, SyncSide) else None

"""The contents of `connectors/NAME.yaml`, and the interface of the protocols that fill it.

A protocol, such as OpenAPI, is a class with the `registry.api_protocol` decorator. It translates an
API description into operations, and creates the `Operation` that runs one of them as a step.
"""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from importlib import resources
from itertools import groupby
from typing import Any, Final, Protocol, runtime_checkable

from molecule.component.config import Config
from molecule.component.contract import Operation
from molecule.component.spec import Field, Spec
from molecule.model.effect import Effect

WEBHOOK: Final = Field.text(
    "Webhook of an [application](../applications/README.md), such as `shopify.orders`, whose "
    "settings apply unless the trigger has its own.",
    required=False,
)
"""The field of a listener that the parser expands."""
SHIPPED_PROFILES: Final = resources.files("molecule") / "applications"
"""The folder with the file `NAME.yaml` of each application that Molecule ships."""
SCHEMA_PREFIX: Final = "#/schemas/"
"""The start of a `$ref` to a shared schema. The schema's name follows without escaping."""
PLACEHOLDER_URL: Final = "https://replace-me.invalid"
"""The address of an API whose description has none. It never resolves, and the console does not
deploy it.
"""
STEP_FIELDS: Final = frozenset(
    {
        *("id", "type", "label", "when", "when_empty", "output", "retry", "timeout", "on_error"),
        *("effect", "effect_key", "target_honours_key", "verify", "undo", "connection"),
        *("once_per", "once_for", "if_request_differs"),
        *("intents_per_commit", "write_kind", "record_key"),
    }
)
"""The fields that every operation step has, and that an input therefore cannot be named."""
RECORD: Final = "record"
"""The entry of a `binding` that names the record type from which the operation was derived."""
ACTIONS: Final = ("list", "get", "find", "create", "update", "save", "delete")
"""The steps that a profile's record type can have."""
FIELD_SCHEMAS: Final[Mapping[str, Mapping[str, Any]]] = {
    **{name: {"type": name} for name in ("string", "integer", "number", "boolean")},
    **{name: {"type": name} for name in ("object", "array")},
    "decimal": {"type": ["number", "string"]},
    **{
        name: {"type": "string"}
        for name in ("date", "time", "timestamp", "timestamptz", "datetime", "uuid")
    },
    "any": {},
}
"""The JSON Schema of each type that a field of such a record can have."""


def operation_name(text: str, *, merge: bool = False) -> str:
    """Replace each character that a name cannot have with `_`, or each run of them with `merge`.

    Letters and digits of every script are kept, so that different names stay different.
    """
    name = ""
    for is_allowed, run in groupby(text, lambda one: one in ".-" or f"_{one}".isidentifier()):
        characters = "".join(run)
        name += characters if is_allowed else "_" * (1 if merge else len(characters))
    return name


def unique_name(name: str, taken: Collection[str]) -> str:
    """Return `name`, with a number appended if it is taken."""
    return name if name not in taken else unique_name(f"{name}_{len(taken)}", taken)


@dataclass(frozen=True, slots=True)
class Input:
    """An input of an operation. A step sets it as a template field of the same name."""

    schema: Mapping[str, Any] = field(default_factory=dict)
    """A JSON Schema. Lint checks the literal parts of the step's value against it."""
    required: bool = False
    description: str = ""
    binding: Mapping[str, Any] = field(default_factory=dict)
    """Protocol-specific JSON that says how the value is sent, such as `{"in": "query"}`."""


@dataclass(frozen=True, slots=True)
class ApiOperation:
    """One operation of an imported API."""

    summary: str
    effect: Effect
    """The effect class. In a file that was read, the user's override is already applied."""
    binding: Mapping[str, Any] = field(default_factory=dict)
    """Protocol-specific JSON that says how to call the operation, such as its method and path."""
    inputs: Mapping[str, Input] = field(default_factory=dict)
    output: Mapping[str, Any] = field(default_factory=dict)
    """The JSON Schema of one result document. Empty if it is unknown."""
    tags: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Api:
    """An imported API. Operation names consist of letters, digits, `_`, `-` and `.`."""

    operations: Mapping[str, ApiOperation]
    schemas: Mapping[str, Any] = field(default_factory=dict)
    """Shared, possibly cyclic JSON Schemas. Those that no operation reaches are dropped."""
    settings: Mapping[str, Any] = field(default_factory=dict)
    """Protocol-specific JSON for all operations. Every version that uses the API contains it."""
    title: str = ""


@dataclass(frozen=True, slots=True)
class Unsupported:
    """A construct of a description that was skipped or simplified."""

    location: str
    what: str
    operation: str = ""
    """The affected operation, if only one. The entry is hidden if that one is not selected."""


@dataclass(frozen=True, slots=True)
class Description:
    """An API description to import."""

    content: bytes
    location: str = ""
    """Its absolute path or URL."""
    fetch: Callable[[str], bytes] | None = None
    """Returns the document at a reference that is relative to `location`. Raises `InvalidConfig`
    if the document cannot be read, or is remote and the user did not ask to fetch it.
    """


@dataclass(frozen=True, slots=True)
class ImportResult:
    """The translation of a description."""

    api: Api
    unsupported: tuple[Unsupported, ...] = ()
    connection: Mapping[str, Any] = field(default_factory=dict)
    """The settings of a starter connection, such as `base_url` and `auth`. A credential is written
    as `{NAME}-token`, where the importer replaces `{NAME}` with the connector's name.
    """
    scopes: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The OAuth2 scopes that each operation needs with that connection."""


@dataclass(frozen=True, slots=True)
class Proposal:
    """A guess about an imported operation, which has no effect until the user confirms it."""

    only_reads: bool = False
    paging: Mapping[str, Any] = field(default_factory=dict)
    """Settings of `http.paginate`. Once confirmed, they are the entry `paging` of the binding."""

    @property
    def lacks_first_page(self) -> bool:
        """Whether pages are numbered, but the description does not state the first number."""
        return self.paging.get("by") == "page" and "first" not in self.paging


@runtime_checkable
class Proposes(Protocol):
    """An `ApiProtocol` whose imports are profiles for an `http` connection, with proposals."""

    def propose(self, name: str, api: Api, operation: ApiOperation) -> Proposal:
        """Return what an operation, with its override applied, does not declare yet."""
        ...


@runtime_checkable
class MayMissPages(Protocol):
    """A step that sends one request for what may be a paged list."""

    def require_all_pages(self, type_: str) -> None:
        """Fail on a response that may be only the first page, if the operation has pages."""
        ...

    def paging_advice(self, type_: str) -> str:
        """Return how to read all pages, or "" if the step is no list or chooses its page."""
        ...


@dataclass(frozen=True, slots=True)
class Profile:
    """The record types and webhooks of a file, with `defaults` and `overrides` applied."""

    protocol: str
    records: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    webhooks: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    defaults: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Declared:
    """The part of a profile that one step needs."""

    settings: Config
    """The compiled settings of the record type, or the compiled binding of the operation."""
    fields: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    """The record's declared fields, each with the spelling of "nothing" that applies to it."""
    defaults: Mapping[str, Any] = field(default_factory=dict)
    """The values of the inputs that a step may omit."""
    idempotency_key: Mapping[str, str] = field(default_factory=dict)
    read_as: Mapping[str, Any] = field(default_factory=dict)
    """The path at which a record shows a written field, or False if it cannot be compared."""
    reads_back: bool = False
    """Whether a write whose response lacks the record is followed by a read."""
    checks_id: bool = True
    """Whether an update or a delete must confirm that its ID addresses the record with that ID."""
    has_get: bool = True
    """False if the record type has `get: false`, although its settings may name an `item`."""
    empty: Any = None
    """The value that is written for null in a field that is not declared."""
    inputs: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    """The typed inputs of an operation and their nested values, in the form of `fields`."""
    decimals: str | None = None
    """The form in which a value is sent if its source declares it as a decimal."""
    record: str = ""
    """The name of the record type."""
    actions: frozenset[str] = frozenset()
    search_fields: tuple[str, ...] = ()
    """The only fields by which `find` can search. It is empty if they are not limited."""
    record_types: Mapping[str, Declared] = field(default_factory=dict, repr=False, compare=False)
    """All record types of the profile, which the fields' `refers_to` and `record` name."""
    as_children: Config | None = None
    """The settings of the record type as the lines of another record."""


@dataclass(frozen=True, slots=True)
class FieldUse:
    """The fields of a step's records that the later steps read."""

    names: frozenset[str]
    is_whole: bool
    """Whether a step may read any field, as when it writes the whole record."""
    is_returned: bool
    """Whether the execution's result may have the whole record."""


@runtime_checkable
class MayMissChanges(Protocol):
    """A list of changed records, some of whose fields can change without its change time."""

    may_miss_changes: bool

    def follow_fields(self, use: FieldUse) -> None:
        """Also output the changes of these fields. Raises `InvalidConfig` if it cannot."""
        ...


class ProfileProtocol(Protocol):
    """Creates the steps of profiles for one connector. It is constructed without arguments."""

    def settings(self, operation: ApiOperation) -> Mapping[str, Field]:
        """Declare the settings of the operation's record type, or else of its binding."""
        ...

    def check(self, operation: ApiOperation, declared: Declared) -> None:
        """Raise `InvalidConfig` if the profile's part of a step is wrong, whoever uses it."""
        ...

    def spec(self, operation: ApiOperation) -> Spec:
        """Return the step's own options, like `ApiProtocol.spec`."""
        ...

    def build(self, operation: ApiOperation, declared: Declared, config: Config) -> Operation:
        """Create the step. Raises `InvalidConfig`."""
        ...


class ApiProtocol(Protocol):
    """A kind of API description. The class is constructed without arguments."""

    connector: str
    """The connector type of the connections that the operations use, such as `http`."""

    def detects(self, content: bytes) -> bool:
        """Return whether the content looks like this kind of description, without parsing it."""
        ...

    def read(self, description: Description) -> ImportResult:
        """Translate a description. Raises `InvalidConfig` if it is malformed."""
        ...

    def spec(self, api: Api, operation: ApiOperation) -> Spec:
        """Return the step's own option fields, `errors`, `across_failover` and `reads_outside`.

        The summary, the connection and one template field per input are added to the result.
        """
        ...

    def build(self, api: Api, operation: ApiOperation, config: Config) -> Operation:
        """Create the step, whose `effect` must be `operation.effect`.

        `config.optional_template(NAME)` returns an input. Raises `InvalidConfig`.
        """
        ...

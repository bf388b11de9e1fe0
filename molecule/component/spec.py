"""Component declarations: fields, paths, effect class and example.

The parser, the linter, the reference documentation and the editor schema are all driven by specs. A
component never reads another component's spec. Any field that a spec does not declare is rejected.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field, replace
from enum import StrEnum
from typing import TYPE_CHECKING, Any, Literal

from molecule.component.network import Network
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig

if TYPE_CHECKING:
    from molecule.component.config import Config


class FieldKind(StrEnum):
    """The type of a field's value, which determines the `Config` getter to use."""

    EXPRESSION = "expression"
    MAPPING = "mapping"
    """A map of names to expressions."""
    TEMPLATE = "template"
    """A literal of any JSON type in which `${...}` is interpolated."""
    TEXT = "text"
    CODE = "code"
    """A string that is used verbatim; `${` has no special meaning."""
    INTEGER = "integer"
    BOOLEAN = "boolean"
    DURATION = "duration"
    CHOICE = "choice"
    TEXTS = "texts"
    """A list of strings. A single string is accepted as a list of one."""
    TEXT_MAP = "text_map"
    """A map of names to strings, without interpolation."""
    TABLE = "table"
    TABLES = "tables"
    """A list of table names. A single name is accepted as a list of one."""
    CREDENTIAL = "credential"
    KEYS = "keys"
    """Sort keys: an expression, or a list of expressions and `{by, order, as}` maps."""
    RULES = "rules"
    """A list of named conditions, each written as `{name, that}`."""
    SCHEMA = "schema"
    """A JSON Schema. External references are not resolved."""
    LAYOUT = "layout"
    """The settings of a file format, validated by `formats/layouts.py`."""
    ANY = "any"
    """Any JSON value. The component's constructor validates it."""


@dataclass(frozen=True, slots=True)
class ValueSchema:
    """A JSON Schema of an imported operation, and the shared schemas that it may refer to."""

    root: Mapping[str, Any]
    shared: Mapping[str, Any] = field(repr=False)
    is_record: bool = False
    """The value holds the fields that a profile's step writes, and defaults to the document."""


@dataclass(frozen=True, slots=True)
class Field:
    """The declaration of one configuration field. Create it with the class method for its kind.

    `doc` is the field's description in the reference documentation and in editors.
    """

    kind: FieldKind
    doc: str
    required: bool = True
    default: Any = None
    choices: tuple[str, ...] = ()
    minimum: int | None = None
    maximum: int | None = None
    or_expression: bool = False
    """For a mapping field: True if a single expression that returns the whole map is also
    accepted.
    """
    of_answer: bool = False
    """For an expression field: True if it is evaluated against the target system's response or the
    output of the nested steps, instead of the input document.
    """
    _: KW_ONLY
    is_key: bool = False
    """For an expression or a mapping: True if results are stored, and must match in later runs."""
    value_schema: ValueSchema | None = None
    """For a template field: the schema that its literal parts must match."""
    is_xsd: bool = False
    """For a code field: True if it names an XSD, which the component receives as an `XmlSchema`."""
    is_document: bool = False
    """For a field of any value: True if it is a document, whose large integers are numbers."""
    is_xslt: bool = False
    """For a code field: True if the component receives it as a `Stylesheet`."""
    names_schemas: bool = False
    """For a list of strings: True if the component receives the named schemas instead."""
    maps_to_schemas: bool = field(default=False, kw_only=True)
    """For a field of any value: True if it is a map whose values are read as schemas."""
    parts: Mapping[str, "Field"] | None = field(default=None, kw_only=True, hash=False)
    """For a template field: the fields of its long form. See `group`."""
    effect_key_entry: str = field(default="", kw_only=True)
    """For a map of headers: the header whose default is the effect key."""
    since: str = field(default="", kw_only=True)
    """The release that added the field, if it is newer than its component. See `added_in`."""
    values_since: tuple[tuple[str, str], ...] = field(default=(), kw_only=True)
    """Pairs of a value, or a pattern of values, and the later release that added it."""
    applies_if: tuple[tuple[str, tuple[str, ...]], ...] = field(default=(), kw_only=True)
    """Pairs of another field and the patterns of its values that call for this one."""
    sent: bool | str = field(default=True, kw_only=True)
    """For a credential: whether it goes to the connection's hosts, or the field that sends it."""

    def only_for(self, **patterns: str | tuple[str, ...]) -> "Field":
        """Return a copy that a form shows only if it is set or each named field has such a value.

        In `only_for(url="oracle://*")`, `*` matches any text, and `?` would match one character.
        A field that is not set has its default, or else the empty string.
        """
        added = tuple(
            (name, (each,) if isinstance(each, str) else each) for name, each in patterns.items()
        )
        return replace(self, applies_if=self.applies_if + added)

    def added_in(self, release: str, *, values: Sequence[str] = ()) -> "Field":
        """Return a copy that names the release that added the field, or only these `values`."""
        if not values:
            return replace(self, since=release)
        added = tuple((value, release) for value in values)
        return replace(self, values_since=self.values_since + added)

    def as_key(self) -> "Field":
        """Return a copy whose expressions spell their results as in a stored key."""
        return replace(self, is_key=True)

    def with_effect_key(self, header: str) -> "Field":
        """Return a copy of a map of headers, in which `header` defaults to the effect key."""
        doc = f"{self.doc} `{header}` defaults to the effect key."
        return replace(self, doc=doc, effect_key_entry=header)

    @classmethod
    def expression(cls, doc: str, *, required: bool = True, of_answer: bool = False) -> "Field":
        """Declare a JSONata expression over the document or, with `of_answer`, the response."""
        return cls(FieldKind.EXPRESSION, doc, required, of_answer=of_answer)

    @classmethod
    def mapping(cls, doc: str, *, required: bool = True, or_expression: bool = False) -> "Field":
        """Declare a map of names to JSONata expressions."""
        return cls(FieldKind.MAPPING, doc, required, or_expression=or_expression)

    @classmethod
    def template(cls, doc: str, *, required: bool = True, default: Any = None) -> "Field":
        """Declare a literal in which `${...}` is interpolated."""
        return cls(FieldKind.TEMPLATE, doc, required and default is None, default)

    @classmethod
    def group(cls, doc: str, parts: Mapping[str, "Field"], *, required: bool = False) -> "Field":
        """Declare a map of fields, or a template that is short for the first of them.

        `Config.anything` returns it as another `Config`.
        """
        return cls(FieldKind.TEMPLATE, doc, required, parts=parts)

    @classmethod
    def text(cls, doc: str, *, required: bool = True, default: str | None = None) -> "Field":
        """Declare a plain string. A value that contains `${` is rejected."""
        return cls(FieldKind.TEXT, doc, required and default is None, default)

    @classmethod
    def keys(cls, doc: str) -> "Field":
        """Declare a list of sort keys, most significant first."""
        return cls(FieldKind.KEYS, doc)

    @classmethod
    def code(cls, doc: str) -> "Field":
        """Declare source code in another language. The component's constructor validates it."""
        return cls(FieldKind.CODE, doc)

    @classmethod
    def xsd(cls, doc: str) -> "Field":
        """Declare the repository path or the text of an XSD. Read it with `Config.anything`."""
        return cls(FieldKind.CODE, doc, is_xsd=True)

    @classmethod
    def xslt(cls, doc: str) -> "Field":
        """Declare the repository path or the text of an XSLT. Read it with `Config.anything`."""
        return cls(FieldKind.CODE, doc, is_xslt=True)

    @classmethod
    def rules(cls, doc: str) -> "Field":
        """Declare an optional list of named conditions, each written as `{name, that}`."""
        return cls(FieldKind.RULES, doc, required=False, default=())

    @classmethod
    def schema(cls, doc: str) -> "Field":
        """Declare an optional schema: the name of a repository's schema, or a JSON Schema."""
        return cls(FieldKind.SCHEMA, doc, required=False)

    @classmethod
    def schemas(cls, doc: str) -> "Field":
        """Declare an optional list of names of schemas. Read it with `Config.anything`."""
        return cls(FieldKind.TEXTS, doc, required=False, default=(), names_schemas=True)

    @classmethod
    def schema_map(cls, doc: str) -> "Field":
        """Declare an optional map of keys to schemas. Read it with `Config.anything`."""
        return cls(FieldKind.ANY, doc, required=False, maps_to_schemas=True)

    @classmethod
    def texts(cls, doc: str, *, required: bool = True) -> "Field":
        """Declare a list of plain strings."""
        return cls(FieldKind.TEXTS, doc, required, None if required else ())

    @classmethod
    def text_map(cls, doc: str, *, required: bool = False) -> "Field":
        """Declare a map of names to plain strings."""
        return cls(FieldKind.TEXT_MAP, doc, required, None if required else {})

    @classmethod
    def integer(
        cls, doc: str, *, default: int | None = None, minimum: int = 0, maximum: int
    ) -> "Field":
        """Declare an integer from `minimum` to `maximum`.

        It is required unless it has a default.
        """
        return cls(
            FieldKind.INTEGER, doc, default is None, default, minimum=minimum, maximum=maximum
        )

    @classmethod
    def boolean(cls, doc: str, *, default: bool = False) -> "Field":
        """Declare an optional boolean."""
        return cls(FieldKind.BOOLEAN, doc, required=False, default=default)

    @classmethod
    def duration(cls, doc: str, *, default: str | None = None, required: bool = False) -> "Field":
        """Declare a duration such as `250ms`, `5s`, `30m`, `2h` or `1d`, read as milliseconds."""
        return cls(FieldKind.DURATION, doc, required, default)

    @classmethod
    def choice(
        cls,
        doc: str,
        choices: tuple[str, ...],
        *,
        default: str | None = None,
        required: bool = True,
        or_number_max: int | None = None,
    ) -> "Field":
        """Declare a string that must be one of `choices`.

        With `or_number_max`, an integer from 1 to that maximum is also accepted and is read as a
        string. A field with a default is never required.
        """
        return cls(
            FieldKind.CHOICE,
            doc,
            required and default is None,
            default,
            choices=choices,
            minimum=None if or_number_max is None else 1,
            maximum=or_number_max,
        )

    @classmethod
    def table(cls, doc: str, *, required: bool = True) -> "Field":
        """Declare the name of a lookup table in the repository."""
        return cls(FieldKind.TABLE, doc, required)

    @classmethod
    def tables(cls, doc: str) -> "Field":
        """Declare an optional list of names of lookup tables in the repository."""
        return cls(FieldKind.TABLES, doc, required=False, default=())

    @classmethod
    def credential(cls, doc: str, *, sent: bool | str = True) -> "Field":
        """Declare a secret reference (`env:NAME` or `file:PATH`), never the secret itself.

        A deployment refuses to send it over `http://`. Set `sent` to false for a key that stays on
        the node, or to the name of the field without which it is not sent.
        """
        return cls(FieldKind.CREDENTIAL, doc, required=False, sent=sent)

    @classmethod
    def layout(cls) -> "Field":
        """Declare the standard `layout` field, which configures the format chosen by `format`."""
        doc = (
            "Settings for the chosen format, such as its delimiter or columns. See "
            "[formats](formats.md)."
        )
        return cls(FieldKind.LAYOUT, doc, required=False)

    @classmethod
    def any(
        cls, doc: str, *, required: bool = False, default: Any = None, is_document: bool = False
    ) -> "Field":
        """Declare a field that accepts any JSON value. The component's constructor validates it."""
        return cls(FieldKind.ANY, doc, required, default, is_document=is_document)


@dataclass(frozen=True, slots=True)
class Example:
    """An example configuration and its expected result. The contract test runs it.

    `config` is the YAML of the step without its `id`, or a connection's settings for a connector.
    `given` holds the input values. `gives` lists one `(path or None, value)` per output document;
    for an operation it holds the single `Request` as `(target, body)`. `tables` maps table names to
    CSV text.
    """

    config: str
    given: tuple[Any, ...] = ()
    gives: tuple[tuple[str | None, Any], ...] = ()
    properties: Mapping[str, Any] | None = None
    """Properties that every output document must have."""
    tables: Mapping[str, str] = field(default_factory=dict)
    error: Mapping[str, Any] | None = None
    """The value of `$error`, for a step that reads it."""
    processes: Mapping[str, str] = field(default_factory=dict)
    """The YAML source of each process that the step calls, by name."""


Per = Literal["document", "list", "block", "block:each", "block:rounds", "block:paths"]
"""How a step receives documents: one at a time (`document`), all at once (`list`), or as a block of
nested steps (`block`). In a `block:each`, documents fail independently (`foreach`). A
`block:rounds` runs its steps repeatedly (`repeat`). A `block:paths` sends the same documents down
each of its paths (`branch`, `parallel`).
"""


@dataclass(frozen=True, slots=True)
class Spec:
    """The declaration of a step, operation or trigger.

    `effect` is the effect class of a plain step (pure). Leave it out: with `connection` or `inside`
    it becomes None, because an operation's class declares its own `effect`.

    Three attributes declare fields that contain nested steps. Each field in `paths` holds a list of
    steps. The `catch_path` field holds `{errors, steps}` items. The `named_paths` field maps
    user-chosen names to lists of steps, or to `{steps, ...}` maps whose other keys are declared in
    `path_fields`.
    """

    summary: str
    fields: Mapping[str, Field] = field(default_factory=dict)
    example: Example | None = None
    paths: tuple[str, ...] = ()
    required_paths: tuple[str, ...] = ()
    catch_path: str | None = None
    named_paths: str | None = None
    path_fields: Mapping[str, Field] = field(default_factory=dict)
    closed_paths: tuple[str, ...] = ()
    """Paths whose documents do not continue to the next step."""
    calls: str | None = None
    """The field that names a process whose steps run inside this step."""
    keeps: bool = False
    """True if a list step only filters or reorders its input documents. Other list steps may merge
    documents, so a later error cannot be attributed to one input.
    """
    _: KW_ONLY
    per: Per = "document"
    effect: Effect | None = Effect.PURE
    connection: bool = False
    """True if the component requires a `connection` field that names a connection of its
    connector.
    """
    may_name: str = ""
    """For a trigger: the connector type that its own, optional `connection` field may refer to."""
    reads_outside: bool = False
    """True if the operation's purpose is to read data. A test case must mock its response, and lint
    warns if the response is unused.
    """
    sends_many: bool = False
    """True if one call may send several requests, so a connection's `rate` cannot be enforced."""
    second: str = ""
    """The connector type of a second connection, named by the `to_connection` field. `perform` then
    receives both clients as `(first, second)`. Only the first connection's circuit breaker, rate
    limit and concurrency limit apply.
    """
    inside: Literal["", "cluster", "worker"] = ""
    """The client of an operation that has no connection: `cluster` for the cluster (`ClusterKeys`),
    which records its results, or `worker` for this worker's `Cache`.
    """
    guards: bool = False
    """True for a block that throttles or blocks the requests of its nested steps (`guard`)."""
    at_top: bool = False
    """True if the step must be at the top level of a process, because new executions start at the
    step that follows it, as with `collect`.
    """
    of_whole: bool = False
    """True if the step affects the whole execution, so it cannot run in a `foreach` with
    `spread`.
    """
    waits: bool = False
    """True if the step can wait for a time or a signal, so it is not allowed inside `verify`."""
    has_timeout: bool = False
    """True if a plain step honors `timeout`. Operations always do."""
    slow: bool = False
    """True if a plain step can be slow, so it never runs on the worker's event loop."""
    may_block: bool = field(default=False, kw_only=True)
    """True if a native library may hold the interpreter, so the process runs in a load worker."""
    streams: bool = False
    """True if a plain step can split stored bytes incrementally (see `streaming_split.py`)."""
    runs_always: bool = False
    """True if a trigger has no connection but still needs a running task, on exactly one node."""
    errors: str = ""
    """Documentation of how the component's errors map to error classes. Required for operations."""
    across_failover: str = (
        "The step runs again from the last checkpoint. It has no external effects."
    )
    returns: bool = False
    """True if the step's output goes directly to the end of the called process or the execution."""
    output_schema: ValueSchema | None = None
    """For an imported operation: the schema of its result."""
    over_http: bool = False
    """True if test cases mock the operation with HTTP responses, like those of `http.request`."""
    by_row: bool = False
    """True if a plain step's output for a document depends on that document alone, and the step
    never waits, responds or ends the execution. A long list then passes through it in batches.
    """
    title: str = ""
    """The name that the console shows, such as "Read a file". It defaults to the type."""
    category: str = ""
    """The console's group. It defaults to the connector's category, or to the step's package.
    Without it, the console shows the connector's title too: "Database: Insert rows".
    """
    icon: str = ""
    """The name of a Lucide icon that the console has. It defaults to the connector's icon."""
    search_terms: tuple[str, ...] = ()
    """Other words that find the component in the console, in addition to its connector's."""
    changes_state: bool = False
    """True for the built-in steps that change the execution's variables or caches."""
    divisible: bool = False
    """True if a list step puts out the same rows when it gets its list in several parts."""
    reads_current: bool = False
    """True if a read returns the present state of its records, unlike a read of an old file."""
    connector: str = field(default="", kw_only=True)
    """The connector of an operation whose type does not start with its name."""
    members: str = field(default="", kw_only=True)
    """For a built-in operation: the path whose steps run inside its request; see `BlockRequest`."""
    has_source: bool = field(default=False, kw_only=True)
    """For the built-in join: the optional `source` holds steps that run once, before the step."""
    has_sides: bool = field(default=False, kw_only=True)
    """For the built-in sync: `source` and `target` name its connections, and the parser reads its
    `records` into the value `declaration`.
    """
    main_fields: tuple[str, ...] | None = field(default=None, kw_only=True)
    """The optional fields that most users fill in. The console shows them after the required ones,
    and folds the others away. By default, it shows the first five.
    """
    since: str = field(default="", kw_only=True)
    """The release that added the component, such as "0.9.0". It defaults to the connector's."""
    messaging_system: str = field(default="", kw_only=True)
    """For an operation that publishes a message: OpenTelemetry's name for the messaging system."""
    api_category: str = field(default="", kw_only=True)
    """The `category` that a released built-in trigger keeps in the API. Others leave it out."""
    backpressure: Literal["poll", "submit", "none"] | None = field(default=None, kw_only=True)
    """Where a trigger waits while its process has a backlog: before its next `poll`, when it has
    acknowledged what it took, or before each `submit`, if one poll may find any number of records.
    The default is `submit` for a type that ends with `.watch`, and otherwise `none`.
    """
    hold_s_max: float | None = field(default=None, kw_only=True)
    """The seconds after which a trigger that waits for a backlog takes one more batch."""

    def __post_init__(self) -> None:
        """Check `backpressure`, and clear the effect of an operation."""
        if self.backpressure not in ("poll", "submit", "none", None):
            raise InvalidConfig('backpressure: must be "poll", "submit" or "none"')
        if (self.connection or self.inside) and self.effect is Effect.PURE:
            object.__setattr__(self, "effect", None)

    @property
    def runs(self) -> bool:
        """True if this is a trigger that must run on exactly one node."""
        return self.connection or self.runs_always


@dataclass(frozen=True, slots=True)
class ConnectorSpec:
    """The declaration of a connector and the fields of its connections.

    The fields listed in `addresses` may be set only in an environment file.
    """

    summary: str
    fields: Mapping[str, Field]
    example: Example
    addresses: tuple[str, ...] = ()
    cautions: "Callable[[Config], Sequence[str]] | None" = None
    """A function that returns warnings about valid but risky settings, shown by apply and lint."""
    libraries: tuple[str, ...] = ()
    """The modules that `open` imports. A worker preloads them off its event loop."""
    title: str = ""
    """The name that the console shows. This field and the next three work as in `Spec`."""
    category: str = ""
    icon: str = ""
    search_terms: tuple[str, ...] = ()
    is_shared: bool = False
    """Whether all processes of an environment may use one client. Declare this only if no call
    leaves state, such as a cookie, that affects another. Otherwise each process has its own client.
    """
    server: "Callable[[Config], str] | None" = None
    """A function that returns the address of a server that accepts few sessions in total. All
    connections with that address then share `server_sessions_max`. An empty string opts out.
    """
    since: str = field(default="", kw_only=True)
    """The release that added the connector, such as "0.9.0". A cluster refuses the steps and
    triggers of a built-in connector until its upgrade to that release is finalized.
    """
    extra: str = field(default="", kw_only=True)
    """The package's extra that installs `libraries`. A process that uses a built-in connector runs
    only on nodes that have its extra.
    """
    extra_modules: Mapping[str, tuple[str, ...]] = field(default_factory=dict, kw_only=True)
    """The modules of each extra that `libraries` does not describe, such as a database driver that
    only some connections need.
    """
    network: Network | None = field(default=None, kw_only=True)
    """The settings that name its destinations. Without it they are unknown, unless the class sets
    `uses_only_http`, and an operator must allow the connector by name.
    """
    maturity: Literal["real", "independent", "mock", "local"] | None = field(
        default=None, kw_only=True
    )
    """What its tests run against: the `real` server, an `independent` implementation of the
    protocol, or only a `mock`. A `local` connector uses no other system. None means unknown.
    """
    untested: tuple[str, ...] = field(default=(), kw_only=True)
    """The supported systems that it was never tested against, if its `maturity` is not `mock`."""

    def __post_init__(self) -> None:
        """Reject a wrong field in `network`, which would leave a destination unchecked."""
        for name, kind in self.network.required_fields() if self.network else ():
            if name not in self.fields or self.fields[name].kind != kind:
                raise InvalidConfig(
                    f"network: `{name}` must be a field of the connector, declared with "
                    f"`Field.{kind}`; use `find` for any other setting"
                )

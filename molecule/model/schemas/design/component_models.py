"""Define the response models of the component catalog."""

from typing import Any, Literal

from pydantic import Field

from molecule.model.schemas.base_models import Shape

EditorKind = Literal[
    "expression", "mapping", "template", "text", "code", "integer", "boolean", "duration", "choice",
    "texts", "text_map", "table", "tables", "credential", "keys", "rules", "schema", "layout",
    "any", "connection", "process", "steps", "catches", "paths",
]  # fmt: skip


class FieldSchema(Shape):
    """The JSON Schema (draft 7) of a value. `properties` is in the order in which to show them."""

    type: str | list[str] | None = None
    description: str | None = None
    default: Any = None
    enum: list[str] | None = None
    pattern: str | None = None
    minimum: int | None = None
    maximum: int | None = None
    properties: dict[str, FieldSchema] | None = None
    required: list[str] | None = None
    items: FieldSchema | None = None
    additional_properties: FieldSchema | bool | None = Field(None, alias="additionalProperties")
    any_of: list[FieldSchema] | None = Field(None, alias="anyOf")
    kind: EditorKind | None = Field(
        None,
        alias="x-kind",
        description="The editor that the value needs. `steps` is a list of steps, `catches` a list "
        "of `{errors, steps}`, and `paths` maps names to steps. Optional.",
    )
    connector: str | None = Field(
        None, alias="x-connector", description="The connector that a connection must have."
    )
    applies_if: dict[str, list[str]] | None = Field(
        None,
        alias="x-applies-if",
        description="The field applies only if each of these other fields matches one of its "
        "patterns, in which `*` is any text and `?` one character.",
    )
    of_response: bool | None = Field(
        None, alias="x-of-response", description="The expression reads a response, not the input."
    )


class ComponentShape(Shape):
    """A step, operation, trigger or connector. A type is unique within its kind."""

    type: str
    kind: Literal["step", "operation", "trigger", "connector"]
    category: str = Field(
        description="For steps: control, waiting, transform, data, lists, state or output. For "
        "triggers: internal, http, brokers or watch. Otherwise `connector`, `imported` or "
        "`extension`."
    )
    title: str = Field(description="The name to show, such as `Insert or update rows`.")
    system: str | None = Field(
        description="The title of its connector, or the name of its imported API. Show it before "
        "the title, as in `Database: Insert or update rows`."
    )
    group: str = Field(
        description="The topic under which to list it: http, files, databases, mail, brokers, "
        "applications, a `category`, or a name that an extension chose."
    )
    icon: str = Field(description="The name of a Lucide icon.")
    search_terms: list[str] = Field(description="Other words that should find it.")
    summary: str
    manual: str | None = Field(None, description="Its entry in the manual, below `/docs/`.")
    effect: Literal["pure", "idempotent", "once"] | None = Field(
        description="Null if it depends on the step's fields, and for triggers and connectors."
    )
    connector: str | None = Field(description="The connector of the connection that it uses.")
    maturity: Literal["real", "independent", "mock", "local"] | None = Field(
        None,
        description="What its connector was tested against: the `real` server, an `independent` "
        "implementation, or only a `mock`. A `local` one uses no other system. Null if unknown.",
    )
    untested: list[str] | None = Field(
        None, description="The other supported systems that its connector was never tested against."
    )
    installed: bool = Field(description="Whether at least one node can run it.")
    requires: list[str] = Field(description="The extras and extensions that it needs.")
    fields: FieldSchema = Field(description="Its own fields, including nested step lists.")
    main_fields: list[str] | None = Field(
        None, description="The optional fields that most users fill in, if it declares them."
    )
    sync_side: FieldSchema | None = Field(
        None, description="If a connector can be a side of a sync, the settings of that side."
    )
    sync_children: FieldSchema | None = Field(
        None, description="If that side can store lines outside their record, their settings."
    )
    common_fields: list[str] = Field(description="The fields of `common` that it accepts.")
    addresses: list[str] = Field(description="A connector's fields that only environments set.")
    example: str = Field(description="An example in YAML, without an `id`.")
    per: Literal["document", "list", "block", "block:each", "block:rounds", "block:paths"]
    paths: list[str] = Field(description="The fields that hold a list of steps.")
    closed_paths: list[str] = Field(description="Paths whose documents do not continue.")
    catch_path: str | None = Field(description="The field that holds `{errors, steps}` items.")
    named_paths: str | None = Field(description="The field that maps names to paths.")
    calls: str | None = Field(description="The field that names a called process.")
    reads_outside: bool = Field(description="Whether a test needs a response for it.")


class FunctionShape(Shape):
    """A function that expressions can call as `$name`."""

    name: str
    signature: str
    summary: str


class VariableShape(Shape):
    """A variable that expressions can read as `$name`."""

    name: str
    summary: str
    fields: list[str]


class ComponentCatalog(Shape):
    """Everything that a process file can contain."""

    items: list[ComponentShape]
    common: FieldSchema = Field(description="The fields that steps share.")
    process: FieldSchema = Field(description="The name, description and owner of a process.")
    options: FieldSchema = Field(description="The fields under `options`.")
    functions: list[FunctionShape]
    variables: list[VariableShape]

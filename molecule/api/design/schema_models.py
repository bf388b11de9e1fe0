"""Define the request and response models for named schemas."""

from typing import Any, Literal

from pydantic import Field

from molecule.api.design.editing_models import FilesBody
from molecule.model.schemas.base_models import Body, Shape


class ShapeNode(Shape):
    """A field, the items of a list, or a whole document."""

    name: str = Field(description="Empty unless the node is a field.")
    kind: Literal["unknown", "scalar", "object", "list"]
    type: str = Field(description="A scalar's type, such as `text` or `decimal(12,2)`.")
    required: bool
    nullable: bool
    description: str = ""
    constraints: dict[str, Any] = Field(default_factory=dict)
    open: bool = Field(default=False, description="Whether an object may have other fields.")
    items: ShapeNode | None = None
    object: int | None = Field(None, description="The position of an object's fields in `objects`.")


class ShapeView(Shape):
    """The structure of a document. An object type may contain itself."""

    root: ShapeNode
    objects: list[list[ShapeNode]]


class SchemasBody(FilesBody):
    """The files and the environment in which to look for schemas."""

    name: str = Field("", description="The schema whose shape to return.")


class SchemaDetails(Shape):
    """The available schemas, and the shape of the requested one."""

    names: list[str]
    shape: ShapeView | None
    error: str = Field(description="Why the requested schema cannot be read.")


class TableColumn(Body):
    """A column, as `sql.describe` outputs it."""

    name: str
    type: str
    nullable: bool = True
    key: bool = False
    generated: bool = False


class SchemaImportBody(Body):
    """The files or the table from which to import a schema."""

    name: str = Field(description="The name of the schema.")
    uploads: dict[str, str] = Field(
        default_factory=dict, description="Files or zip archives in Base64, by name."
    )
    columns: list[TableColumn] | None = Field(None, description="Import a table instead of files.")
    kind: str = Field("", description="Such as `xsd` or `samples`. By default it is detected.")
    main: str = Field("", description="The file to start from, if there are several.")
    select: str = Field("", description="The element, message, profile or OpenAPI schema.")
    lists: list[str] = Field([], description="The elements of XML samples that can repeat.")


class SchemaChoice(Shape):
    """A field of the request that needs one of these values."""

    option: Literal["main", "select"]
    values: list[str]


class ImportedSchema(Shape):
    """The files that `molecule schema import` would write, unless a choice is needed first."""

    kind: str
    files: dict[str, str]
    shape: ShapeView | None
    notes: list[str] = Field(description="What was skipped or guessed.")
    single: list[str] = Field(description="The XML elements to consider for `lists`.")
    choice: SchemaChoice | None

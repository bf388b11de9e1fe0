"""Define the request and response models for lint, expressions and file previews."""

from typing import Annotated, Any, Literal

from pydantic import AfterValidator, Field

from molecule.formats.records import CHARSETS, COMPRESSIONS, READ_FORMATS
from molecule.model.schemas.base_models import Body, Shape
from molecule.model.schemas.design.live_results import FindingShape
from molecule.model.schemas.versions import GuaranteeShape

EnvironmentName = Annotated[str, Field(pattern=r"^[^/\\\x00-\x1f]*$", max_length=256)]


def _one_of(choices: tuple[str, ...]) -> AfterValidator:
    def check(value: str) -> str:
        if value not in choices:
            raise ValueError(f"must be one of {', '.join(choices)}")
        return value

    return AfterValidator(check)


class FilesBody(Body):
    """Files that are not deployed."""

    files: dict[str, str] = Field(
        default_factory=dict, description="Text by path, such as `processes/orders.yaml`."
    )
    environment: EnvironmentName | None = Field(
        None,
        description="Lay the files over this environment, so that they can use its connections, "
        "tables, functions, values and called processes. It need not exist yet.",
    )


class LintResult(Shape):
    """The findings, sorted by position. Only errors prevent a deployment."""

    findings: list[FindingShape]
    guarantees: dict[str, list[GuaranteeShape]] = Field(
        default={}, description="The guarantees of each valid process, by the path of its file."
    )


class ExpressionBody(Body):
    """One expression. A condition must be true or false; a template is text with `${...}`."""

    source: str
    kind: Literal["expression", "condition", "template"] = "expression"


class MapBody(Body):
    """The fields of a `map` step."""

    to: Any = Field(description="Names mapped to expressions or nested maps, or one expression.")
    merge: bool = False
    nest: bool = False
    group_by: dict[str, str] | None = None
    fill_empty: bool = False
    flatten: list[str] | None = None
    keep_empty: bool = False
    types: dict[str, str] | None = None
    schema_: Any = Field(None, alias="schema", description="A schema's name, or a JSON Schema.")


class VariablesBody(Body):
    """The values of variables. `$environment` comes from the request's environment by default."""

    properties: dict[str, Any] | None = None
    trigger: Any = None
    execution: Any = None
    environment: Any = None
    parent: Any = None
    error: Any = None
    result: Any = None
    variables: dict[str, Any] | None = None


SampleTypes = Annotated[
    dict[Literal["value", "properties", "variables", "trigger"], dict[str, str]],
    Field(description="The types of fields, such as `numeric`, by the part that has the fields."),
]


class EvaluateBody(FilesBody):
    """Expressions and a sample. `files` may define functions, schemas and lookup tables."""

    document: Any = None
    types: SampleTypes | None = None
    variables: VariablesBody = Field(default_factory=VariablesBody)
    expressions: list[ExpressionBody] = Field(default_factory=list, max_length=500)
    map: MapBody | None = None


class EvaluationError(Shape):
    """The reason why an expression is invalid or failed."""

    message: str
    fix: str
    position: int | None = Field(description="The offset in the expression, from 0.")
    field: str = Field(description="For a `map` step, the field that failed, such as `to.total`.")


class Evaluation(Shape):
    """The result of one expression. `nothing` means that it matched nothing, which is not null."""

    outcome: Literal["value", "nothing", "error"]
    value: Any
    error: EvaluationError | None


class Evaluations(Shape):
    """One result for each expression, in order, and one for the `map` step."""

    results: list[Evaluation]
    map: Evaluation | None


class PreviewBody(FilesBody):
    """A file, and the settings that should not be detected."""

    name: str = Field(min_length=1, max_length=256, description="The name suggests the format.")
    base64: str = Field(description="The file's content.")
    format: Annotated[str, _one_of(READ_FORMATS)] | None = None
    charset: Annotated[str, _one_of(CHARSETS)] | None = None
    compression: Annotated[str, _one_of(COMPRESSIONS)] | None = None
    layout: dict[str, Any] | None = None
    schema_name: str | None = Field(None, description="A schema in `files` or the environment.")
    members: str = Field("", max_length=256, description="The files to read from a zip archive.")
    limit: int = Field(20, ge=1, le=50_000, description="How many records to return.")


class RejectedRecord(Shape):
    """A record that cannot be read. `position` is a line, `LINE:COLUMN` or a cell."""

    number: int
    line: int
    position: str
    reason: str
    content: str


class FilePreview(Shape):
    """The first records of a file. The last four fields are the settings for a process."""

    records: list[Any]
    columns: list[str] = Field(description="The header of a CSV or Excel file, in its order.")
    count: int = Field(description="The number of valid records that were read.")
    complete: bool = Field(description="False if reading stopped before the end of the file.")
    rejected: list[RejectedRecord]
    warnings: list[str]
    format: str
    charset: str
    compression: str
    layout: dict[str, Any]

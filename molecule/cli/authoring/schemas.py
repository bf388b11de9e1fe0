"""The `molecule schema` commands."""

import json
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.cli.authoring.schema_import import Folder, import_
from molecule.cli.client import output, repository_files
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions
from molecule.client import routes
from molecule.component.registry import discover_lazily
from molecule.definition import package
from molecule.definition.imported import file_writer
from molecule.formats.preview import Preview, Settings, Source, read_values
from molecule.formats.records import UnreadableInput
from molecule.formats.schemas import field_lists, schema_files
from molecule.formats.schemas.schema_files import NamedSchema
from molecule.model.errors import InvalidConfig, StepError

app = App(name="schema", help="Import, list, show and check the schemas of a repository.")
app.command(import_, name="import")

_CHUNK_BYTES: Final = 256 * 1024
_REJECTED_MAX: Final = 1_000


@app.command(name="list")
def list_(
    *,
    folder: Folder = Path(),
    environment: Annotated[
        str,
        Parameter(name=["--environment", "-e"], help="List the deployed schemas. Needs a cluster."),
    ] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """List the schemas with their versions, and the processes that use each version."""
    items = _deployed(environment, shared) if environment else list(_local(_files(folder)))
    columns = ("schema", "version", "kind", "processes")
    output.show({"items": items}, form=shared.output, columns=columns)


@app.command
def show(
    name: Annotated[str, Parameter(help="Name of the schema.")],
    /,
    *,
    folder: Folder = Path(),
    json_schema: Annotated[bool, Parameter(help="Print the schema as a JSON Schema.")] = False,
) -> None:
    """Print a schema's fields in the syntax of a schema file, whatever its source is."""
    schema = _load(name, _files(folder))
    if json_schema:
        output.show(schema.source, form="json")
    else:
        print(f"# {name}, version {schema.version}")
        print(file_writer.to_yaml(field_lists.to_data(schema.shape)), end="")


@app.command
def check(
    name: Annotated[str, Parameter(help="Name of the schema. Default: all schemas.")] = "",
    /,
    *data: Annotated[Path, Parameter(help="Data files to read with the schema.")],
    folder: Folder = Path(),
    format_: Annotated[
        str | None, Parameter(name="--format", help="Format of the data. Default: detected.")
    ] = None,
    layout: Annotated[str, Parameter(help="Layout settings of the data, as JSON.")] = "",
) -> int:
    """Check schema files, or data against a schema. Exits with 1 if anything is invalid."""
    files = _files(folder)
    if data:
        try:
            parsed = json.loads(layout or "null")
        except ValueError as error:
            raise Failure("invalid --layout", why=str(error), code=ExitCode.WRONG_USAGE) from None
        settings = Settings(format_, parsed, rejected_max=_REJECTED_MAX, schema=_load(name, files))
        valid = [_check_data(path, settings) for path in data]
    else:
        names = [name] if name else schema_files.names_in(files)
        valid = [_check_schema(each, files) for each in names]
        output.print_status(f"{sum(valid)} of {output.pluralize(len(valid), 'schema')} valid")
    return ExitCode.DONE if all(valid) else ExitCode.FAILED


def _files(folder: Path) -> dict[str, bytes]:
    if not folder.is_dir():
        raise Failure(f"{folder} is not a folder", code=ExitCode.WRONG_USAGE)
    return repository_files.read(folder, needs_processes=False)


def _load(name: str, files: Mapping[str, bytes]) -> NamedSchema:
    try:
        return schema_files.load_named(name, files)
    except InvalidConfig as error:
        raise Failure(f"cannot read the schema {name}", why=error.message) from None


def _local(files: Mapping[str, bytes]) -> Iterator[dict[str, Any]]:
    users: dict[str, list[str]] = {name: [] for name in schema_files.names_in(files)}
    for process, definition in package.read(files, discover_lazily()).definitions.items():
        for used in definition.schemas:
            users.setdefault(used.name, []).append(process)
    for name, processes in users.items():
        try:
            schema = schema_files.load_named(name, files)
            version, kind = schema.version, schema.kind
        except InvalidConfig as error:
            output.print_status(f"warning: {error.message}")
            version, kind = "", "invalid"
        yield {"schema": name, "version": version, "kind": kind, "processes": processes}


def _deployed(environment: str, shared: CommonOptions) -> list[dict[str, Any]]:
    call = routes.LIST_DEPENDENCIES.request(f"list the schemas of {environment}", environment)
    with shared.cluster() as cluster:
        processes = cluster.request(call).value["items"]
    rows: dict[tuple[str, str], dict[str, Any]] = {}
    for process in processes:
        for used in process.get("schemas", ()):
            row = rows.setdefault((used["schema"], used["version"]), {**used, "processes": []})
            row["processes"].append(process["process"])
    return [rows[key] for key in sorted(rows)]


def _check_schema(name: str, files: Mapping[str, bytes]) -> bool:
    try:
        schema_files.load_named(name, files)
    except InvalidConfig as error:
        print(output.escape_control_characters(error.message))
        return False
    return True


def _check_data(path: Path, settings: Settings) -> bool:
    def chunks() -> Iterator[bytes]:
        with path.open("rb") as file:
            yield from iter(lambda: file.read(_CHUNK_BYTES), b"")

    result = Preview()
    try:
        count = sum(1 for _ in read_values(Source(path.name, chunks), settings, result))
    except (UnreadableInput, InvalidConfig, StepError, OSError) as error:
        print(output.escape_control_characters(f"{path}: {error}"))
        return False
    for bad in result.rejected:
        print(output.escape_control_characters(f"{path}:{bad['position']}: {bad['reason']}"))
    rest = "; the rest was not read" * (len(result.rejected) == _REJECTED_MAX)
    output.print_status(f"{path}: {count} valid, {len(result.rejected)} rejected{rest}")
    return not result.rejected

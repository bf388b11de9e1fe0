"""The `molecule schema import` command."""

import json
import os
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Annotated, Any

from cyclopts import Parameter

from molecule.cli.client import file_names, output, repository_files
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions
from molecule.client import routes
from molecule.design.schemas import importing, table_columns
from molecule.design.schemas.inputs import ImportRequest
from molecule.formats.schemas import schema_files, shape_limits
from molecule.formats.schemas.sources import FOLDER
from molecule.model.errors import InvalidConfig

Folder = Annotated[
    Path, Parameter(name=["--folder", "-f"], help="Repository folder. Default: the current folder.")
]


def import_(
    *files: Annotated[Path, Parameter(help="A schema, sample files, or a zip archive.")],
    name: Annotated[str, Parameter(help="Name of the schema. Default: the source's name.")] = "",
    folder: Folder = Path(),
    kind: Annotated[
        str, Parameter(help=f"One of {', '.join(importing.IMPORTERS)}. Default: detected.")
    ] = "",
    select: Annotated[
        str, Parameter(help="The XML element, message, profile or OpenAPI schema to import.")
    ] = "",
    main: Annotated[str, Parameter(help="The file to start from, if there are several.")] = "",
    lists: Annotated[
        tuple[str, ...], Parameter(name="--list", help="An element of XML samples that can repeat.")
    ] = (),
    root: Annotated[
        Path | None,
        Parameter(help="Folder from which includes are read. Default: one above the file's own."),
    ] = None,
    table: Annotated[str, Parameter(help="Import this database table. Needs a cluster.")] = "",
    connection: Annotated[str, Parameter(help="The connection of --table.")] = "",
    environment: Annotated[
        str, Parameter(name=["--environment", "-e"], help="The environment of --connection.")
    ] = "",
    replace: Annotated[bool, Parameter(help="Overwrite a schema of the same name.")] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Write schemas/NAME.yaml from another kind of schema, from samples or from a table."""
    if bool(files) == bool(table) or (table and not (connection and environment)):
        hint = "name files, or add --table, --connection and --environment"
        raise Failure("the source of the schema is unclear", hint=hint, code=ExitCode.WRONG_USAGE)
    name = name or "-".join((table or files[0].stem.removesuffix(".schema")).lower().split())
    try:
        if table:
            columns = _columns(shared, folder, environment, connection, table)
            imported = importing.complete(name, "table", table_columns.translate(columns))
        else:
            local = _LocalFiles(files, root)
            request = ImportRequest(name, list(local), local, select, lists)
            imported = importing.import_files(request, kind, main)
    except InvalidConfig as error:
        why = output.escape_control_characters(error.message)
        hint = f"add --{error.facts.get('option', 'select')} NAME" * ("choices" in error.facts)
        raise Failure(f"cannot import {table or files[0]}", why=why, hint=hint) from None
    _write(folder, imported.schema.files, may_replace=replace)
    _report(folder, imported)


def _report(folder: Path, imported: importing.Imported) -> None:
    schema = imported.schema
    own = schema_files.path_of(schema.name)
    fields = output.pluralize(shape_limits.check(schema.shape), "field")
    print(f"{folder / own}: {fields} from {imported.kind}, version {schema.version}")
    for path in sorted(schema.files.keys() - {own}):
        print(output.escape_control_characters(str(folder / path)))
    for note in imported.notes:
        output.print_status(f"note: {note}")
    if imported.single:
        output.print_status(
            f"note: these elements never repeat in the samples: {', '.join(imported.single)}; "
            "if one can, import again with --list NAME --replace"
        )


class _LocalFiles(Mapping[str, bytes]):
    """Lists the named files, and reads others under the root folder when they are included."""

    def __init__(self, named: Sequence[Path], root: Path | None) -> None:
        paths = [path.parent.resolve() / path.name for path in named]
        self._root = root.resolve() if root else paths[0].parent.parent
        self._base = Path(os.path.commonpath([self._root, *(path.parent for path in paths)]))
        if paths[0].suffix == ".proto":  # An import may start with the name of any folder above.
            self._base = Path(self._base.anchor)
        self._named = {
            FOLDER + path.relative_to(self._base).as_posix(): _read(given)
            for given, path in zip(named, paths, strict=True)
        }

    def __getitem__(self, key: str) -> bytes:
        if key in self._named:
            return self._named[key]
        path = self._base / key.removeprefix(FOLDER)
        if not key.startswith(FOLDER):
            raise InvalidConfig(f"an include is outside {self._root}; allow it with --root FOLDER")
        if os.path.isfile(path):  # noqa: PTH113 - accepts any name
            if path.resolve().is_relative_to(self._root):
                return _read(path)
            raise InvalidConfig(f"{path} is outside {self._root}; allow it with --root FOLDER")
        raise KeyError(key)

    def __iter__(self) -> Iterator[str]:
        return iter(self._named)

    def __len__(self) -> int:
        return len(self._named)


def _read(path: Path) -> bytes:
    if str(path).startswith(("http:", "https:")):
        raise InvalidConfig("URLs are not fetched; download the file and import it")
    try:
        with path.open("rb") as file:
            content = file.read(importing.BYTES_MAX + 1)
    except OSError as error:
        raise InvalidConfig(f"cannot read {path}: {error.strerror or error}") from None
    if len(content) > importing.BYTES_MAX:
        raise InvalidConfig(f"{path} is larger than {importing.BYTES_MAX // 2**20} MiB")
    return content


def _columns(
    shared: CommonOptions, folder: Path, environment: str, connection: str, table: str
) -> list[dict[str, Any]]:
    """Run `sql.describe` on the cluster, with the repository's connection if it has one."""
    process = "schema-import"
    step = {"id": "describe", "type": "sql.describe", "connection": connection, "table": table}
    paths = [
        path
        for name, stem in (("connections", connection), ("environments", environment))
        for path in repository_files.files_under(folder, name)
        if path.name == f"{stem}.yaml"
    ]
    text = json.dumps({"molecule": 2, "process": process, "steps": [step]})
    files = repository_files.encode(folder, paths) | {f"processes/{process}.yaml": text}
    body = {"environment": environment, "process": process, "files": files, "step": "describe"}
    call = routes.RUN_DRAFT_STEP.request(f"describe {table}", body=body | {"documents": [{}]})
    with shared.cluster() as cluster:
        result = cluster.request(call).value
    if problem := result["error"] or next(iter(result["findings"]), None):
        raise InvalidConfig(problem["message"])
    return list(result["answers"]["describe"][0][0]["columns"])


def _write(folder: Path, texts: Mapping[str, str], *, may_replace: bool) -> None:
    file_names.check(texts)
    contents = {folder / path: text.encode() for path, text in texts.items()}
    try:
        for path, content in contents.items():
            if not may_replace and path.exists() and path.read_bytes() != content:
                hint = "add --replace, or choose another --name"
                raise Failure(f"{path} exists and would change", hint=hint)
        for path, content in contents.items():
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
    except OSError as error:
        raise Failure(f"cannot write {error.filename}", why=error.strerror or "") from None

"""Describe the schemas that a draft can use, and import one into a draft."""

from typing import Any, Final

from molecule.design.task_input import TaskInput
from molecule.formats.schemas import schema_files
from molecule.formats.schemas.shape_view import view
from molecule.formats.schemas.sources import BUILT_IN
from molecule.model.errors import InvalidConfig, InvalidInput

_DRAFT_BYTES_MAX: Final = 800_000
"""Leaves room for the other files in a draft of 1 MiB."""


def describe(task: TaskInput) -> dict[str, Any]:
    """Return the names of the request's and the environment's schemas, and the shape of one."""
    files = {**(task.deployed.files if task.deployed else {}), **task.files}
    names = list(dict.fromkeys((*schema_files.names_in(files), *BUILT_IN)))
    result: dict[str, Any] = {"names": names, "shape": None, "error": ""}
    try:
        if name := task.arguments["name"]:
            result["shape"] = view(schema_files.load_named(name, files).shape)
    except InvalidConfig as error:
        result["error"] = error.message
    return result


def import_schema(task: TaskInput) -> dict[str, Any]:
    """Return the files of an imported schema, or the choice that the user must make first."""
    from molecule.design.schemas import importing, inputs, native_files, table_columns

    options, name = task.arguments, task.arguments["name"]
    paths = sorted(task.files)
    request = inputs.ImportRequest(name, paths, task.files, options["select"], options["lists"])
    try:
        if (columns := options["columns"]) is not None:
            imported = importing.complete(name, "table", table_columns.translate(columns))
        else:
            imported = importing.import_files(request, options["kind"], options["main"])
    except InvalidConfig as error:
        if not error.facts.get("choices"):
            raise InvalidInput(error.message) from None
        choice = {"option": error.facts.get("option", "select"), "values": error.facts["choices"]}
        return {"kind": "", "files": {}, "shape": None, "notes": [], "single": [], "choice": choice}
    files, notes = dict(imported.schema.files), list(imported.notes)
    if _size(files) > _DRAFT_BYTES_MAX:
        files = native_files.without_documentation(files)
        notes.append("the documentation inside the XSD files was removed, so that they fit a draft")
    if _size(files) > _DRAFT_BYTES_MAX:
        raise InvalidInput(
            f"the schema takes more than the {_DRAFT_BYTES_MAX} bytes that a draft can hold; "
            "import it into a repository with `molecule schema import`"
        )
    shape = view(imported.schema.shape)
    return {
        "kind": imported.kind,
        "files": files,
        "shape": shape,
        "notes": notes,
        "single": imported.single,
        "choice": None,
    }


def _size(files: dict[str, str]) -> int:
    return sum(len(text.encode()) for text in files.values())

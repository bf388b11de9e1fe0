"""The `molecule connector import` command: generate a connector from an API description.

Invariant: existing connections and their settings are never modified.
"""

import gc
import re
from collections.abc import Mapping, Sequence
from itertools import chain
from pathlib import Path
from typing import Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.cli.authoring.connectors import description_source
from molecule.cli.authoring.connectors.add import add, write_file
from molecule.cli.authoring.connectors.check.command import check
from molecule.cli.authoring.connectors.new import new
from molecule.cli.client import output, repository_files
from molecule.cli.client.failures import ExitCode, Failure
from molecule.component.imported_api import Api, Unsupported
from molecule.component.registry import discover_lazily
from molecule.config import Limits
from molecule.definition.imported import (
    confirmations,
    connector_file,
    examples,
    file_writer,
    importing,
)
from molecule.definition.imported.confirmations import Proposals, SharedValue
from molecule.definition.imported.connector_file import ConnectorFile
from molecule.definition.imported.importing import Imported, Selection
from molecule.model.errors import InvalidConfig

app = App(name="connector", help="Add an application, import an API, or start a connector package.")
app.command(add)
app.command(check)
app.command(new)

_LOCATIONS_SHOWN_MAX: Final = 3
_PROPOSALS_SHOWN_MAX: Final = 20


@app.command(name="import")
def import_(
    spec: Annotated[str, Parameter(help="Path or URL of an OpenAPI, OData or WSDL description.")],
    *,
    name: Annotated[str, Parameter(help="Name of the connector: the prefix of its steps.")] = "",
    folder: Annotated[
        Path,
        Parameter(name=["--folder", "-f"], help="Repository folder. Default: the current folder."),
    ] = Path(),
    operation: Annotated[
        tuple[str, ...],
        Parameter(help="Import the operations that match this name or pattern, such as 'get*'."),
    ] = (),
    tag: Annotated[tuple[str, ...], Parameter(help="Import the operations with this tag.")] = (),
    confirm: Annotated[
        tuple[str, ...],
        Parameter(help="Accept the proposals, such as paging, that match this name or pattern."),
    ] = (),
    list_: Annotated[
        bool, Parameter(name="--list", help="List the operations without writing anything.")
    ] = False,
    fetch_references: Annotated[
        bool, Parameter(help="Also read referenced URLs, and files outside the folder of SPEC.")
    ] = False,
    verbose: Annotated[
        bool, Parameter(help="List every proposal and unsupported construct.")
    ] = False,
) -> None:
    """Write connectors/NAME.yaml, whose operations are steps. Needs no cluster.

    A re-import keeps the selection and the overrides, and lists the operations that changed.
    """
    if not (name or list_):
        raise Failure("--name is missing", hint="add --name NAME", code=ExitCode.WRONG_USAGE)
    selection = Selection(operation, tag) if operation or tag else None
    path = folder / connector_file.FOLDER / f"{name}.yaml"
    # Collections would scan the description's millions of objects repeatedly, and free none.
    gc.disable()
    try:
        description = description_source.load(spec, fetch_references=fetch_references)
        if list_:
            _list(
                importing.translate(description, discover_lazily())[1].api, selection or Selection()
            )
            return
        previous = _previous(path)
        imported = importing.import_api(
            description, name, discover_lazily(), selection, previous, confirm=confirm
        )
        content = file_writer.write(imported.file).encode()
    except InvalidConfig as error:
        why = output.escape_control_characters(error.message)
        raise Failure(f"cannot import {spec}", why=why) from None
    finally:
        gc.enable()
    if len(content) > connector_file.BYTES_MAX:
        raise Failure(f"{path} would be too large", hint="select with --operation or --tag")
    files = repository_files.read(folder, needs_processes=False) if imported.confirmed else {}
    write_file(path, content)
    print(f"{path}: {output.pluralize(len(imported.file.api.operations), 'operation')}")
    _show_unsupported(imported.unsupported, verbose=verbose)
    if previous is None:
        _start_connection(folder, name, imported)
        print(f"\nUse an operation as a step:\n\n{examples.step(name, imported.file)}", end="")
    else:
        _show_changes(name, previous, imported)
    _show_confirmed(name, imported, files)
    _show_proposals(imported.proposals, verbose=verbose)


def _show_changes(name: str, previous: ConnectorFile, imported: Imported) -> None:
    changes = importing.changes(previous, imported.file)
    for changed, change in changes:
        _print(f"{name}.{changed}: {change}")
    if not (changes or imported.confirmed):
        print("no operation changed")
    before = _scopes(previous.connection.get("options") or {})
    if before and (added := sorted(_scopes(imported.connection) - before)):
        _print(f"add to `scope` of the connection and of this file, and connect: {' '.join(added)}")


def _scopes(options: Mapping[str, Any]) -> set[str]:
    auth = options.get("auth")
    return set(str(auth.get("scope", "")).split()) if isinstance(auth, dict) else set()


def _show_confirmed(name: str, imported: Imported, files: Mapping[str, bytes]) -> None:
    if not imported.confirmed:
        return
    print("\nConfirmed:")
    for key, one in imported.confirmed.items():
        _print(f"  {key}: {confirmations.describe(one)}")
        if isinstance(one, SharedValue):
            setting = file_writer.flow({name: {one.option: {one.name: "VALUE"}}})
            _print(f"    Set it in each environment file: connections: {setting}")
    if steps := confirmations.changed_steps(name, imported.confirmed, files, Limits()):
        print("\nThese steps change. A deployed version changes only when you apply it again.")
    for step in chain.from_iterable(steps.values()):
        _print(f"  {step}")


def _show_proposals(proposals: Proposals, *, verbose: bool) -> None:
    if not proposals:
        return
    print("\nProposed from names. Check each in the API's documentation, then add --confirm NAME:")
    shown = list(proposals)[: None if verbose else _PROPOSALS_SHOWN_MAX]
    for key in shown:
        _print(f"  {key}: {confirmations.describe(proposals[key])}")
    if len(shown) < len(proposals):
        print(f"  and {len(proposals) - len(shown)} more; --verbose lists them")


def _list(api: Api, selection: Selection) -> None:
    selection.check(api.operations)
    names = selection.names(api.operations)
    rows = [
        {
            "operation": name,
            "effect": one.effect,
            "tags": ", ".join(one.tags),
            "summary": one.summary,
        }
        for name, one in api.operations.items()
        if name in names
    ]
    output.print_table(rows, ("operation", "effect", "tags", "summary"))


def _previous(path: Path) -> ConnectorFile | None:
    try:
        return connector_file.read(path.read_bytes()) if path.exists() else None
    except (InvalidConfig, OSError) as error:
        raise Failure(
            f"cannot read the previous import in {path}",
            why=error.message if isinstance(error, InvalidConfig) else str(error),
            hint="fix the file, or delete it to discard its selection and overrides",
        ) from None


def _show_unsupported(unsupported: Sequence[Unsupported], *, verbose: bool) -> None:
    locations: dict[str, list[str]] = {}
    for one in unsupported:
        locations.setdefault(one.what, []).append(one.location)
    for what, places in locations.items():
        _print(f"unsupported: {what}")
        shown = places if verbose else places[:_LOCATIONS_SHOWN_MAX]
        for place in shown:
            _print(f"  at {place}")
        if len(shown) < len(places):
            print(f"  and {len(places) - len(shown)} more; --verbose lists them")


def _start_connection(folder: Path, name: str, imported: Imported) -> None:
    """Write a connection, and its address for `dev` if that takes only appending to a file."""
    path = folder / "connections" / f"{name}.yaml"
    if any((folder / "connections").rglob(path.name)):
        return
    write_file(path, imported.connection_text(name).encode())
    print(f"{path}: a connection with the declared authentication")
    settings = file_writer.to_yaml({"connections": {name: imported.addresses}})
    dev = folder / "environments" / "dev.yaml"
    before = b"" if any(dev.parent.glob("*.y*ml")) else b"environment: dev\n"
    before = dev.read_bytes() if dev.is_file() else before
    if before and not re.search(rb"^[\"']?connections|^[{.]|\0", before, re.MULTILINE):
        write_file(dev, before.removesuffix(b"\n") + b"\n" + settings.encode())
        print(f"{dev}: check these settings, and add them to any other environment\n")
    else:
        print("Add these settings to each file in environments/:\n")
    print(settings, end="")
    if credential := imported.addresses.get("credential"):
        print(f"\nStore the secret with: molecule credential set {credential}")
    if "authorization_url" in imported.addresses:
        print(
            f"Replace CLIENT_ID in {path}, and check its `scope`: some providers need "
            "`offline_access`.\nThen choose Connect on the connection in the console.\n"
            "To use a static token instead, set `auth: {type: bearer}`, store the token as the "
            "secret,\nand remove `authorization_url`, `token_url` and `refresh_token`."
        )


def _print(line: str) -> None:
    print(output.escape_control_characters(line))

"""The `molecule credential` commands: manage the secrets that connections use.

Values are never passed as arguments, because other users can see a process's arguments.
"""

import getpass
import sys
from dataclasses import replace
from pathlib import Path
from typing import Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.cli.client import input_documents, options, output
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions, non_empty
from molecule.cli.commands import backup
from molecule.client import routes
from molecule.client.routes import Route
from molecule.model.naming.credential_references import is_name
from molecule.support import pfx_files

app = App(name="credential", help="Manage the credentials that connections use.")

_COLUMNS: Final = ("environment", "credential", "version", "set_at_ms", "actor", "master_key")
_ENVIRONMENT_HELP: Final = "Environment of the credential. Default: dev."
_FILE: Final = Parameter(
    help="Read the value from this file, or from stdin with -. By default, you are prompted.",
    allow_leading_hyphen=True,
)
_Name = Annotated[str, Parameter(help="Name of the credential.")]
_Reference = Annotated[
    str, Parameter(help="Name of the credential, or an env:, file: or vault: reference.")
]
_Destinations = Annotated[
    tuple[str, ...],
    Parameter(help="HOST, HOST:PORT or connector:TYPE. Can be repeated.", negative=()),
]


@app.command(name="list")
def list_(
    *,
    environment: Annotated[str, Parameter(help="Show only credentials in this environment.")] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """List credentials. Their values are never shown."""
    query = non_empty(environment=environment)
    call = routes.LIST_CREDENTIALS.request("list credentials", query=query)
    shared.request_and_print(call, columns=_COLUMNS)


@app.command(name="set")
def set_(
    name: _Name,
    *,
    file: Annotated[Path | None, _FILE] = None,
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "dev",
    shared: CommonOptions = SHARED,
) -> None:
    """Create a credential, or replace its value. On a hub, --site sets it for one site."""
    _put(name, file, environment, shared, condition="always")


@app.command
def rotate(
    name: _Name = "",
    *,
    master_key: Annotated[
        bool,
        Parameter(
            name="--master",
            help=(
                "Re-encrypt all credentials with the newest master key, instead of changing one "
                "value."
            ),
        ),
    ] = False,
    file: Annotated[Path | None, _FILE] = None,
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "dev",
    shared: CommonOptions = SHARED,
) -> None:
    """Replace the value of an existing credential. Work that starts afterwards uses it."""
    if master_key == bool(name):
        raise Failure(
            "pass either one credential name or --master",
            hint="molecule credential rotate crm-token, or molecule credential rotate --master",
            code=ExitCode.WRONG_USAGE,
        )
    if master_key:
        _rotate_master_key(shared)
        return
    _put(name, file, environment, shared, condition="present")


def _rotate_master_key(shared: CommonOptions) -> None:
    with shared.cluster() as cluster:
        call = routes.ROTATE_MASTER_KEY.request("rotate the master key", body={})
        view = cluster.request(call).value
        if index := view.pop("backup_index", None):
            output.print_status("taking a backup with the new key; keep the old key until it ends")
            view["backup"] = backup.wait_for_backup(cluster, lambda last: last["index"] >= index)[
                "name"
            ]
    output.show(view, form=shared.output)
    output.print_status(
        "earlier backups still need the old key: store a copy until they have expired"
    )


@app.command
def delete(
    name: _Name,
    *,
    yes: Annotated[bool, Parameter(help="Skip the confirmation prompt.")] = False,
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "dev",
    shared: CommonOptions = SHARED,
) -> None:
    """Delete a credential."""
    options.confirm(f"Delete the credential {name} from {environment}?", assume_yes=yes)
    route = routes.DELETE_CREDENTIAL if shared.site is None else routes.DELETE_SITE_CREDENTIAL
    _send(route, f"delete {name}", (environment, name), None, shared)


@app.command
def bind(
    name: _Reference,
    *,
    to: _Destinations,
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "dev",
    shared: CommonOptions = SHARED,
) -> None:
    """Allow a credential to be sent only to these destinations."""
    _change_binding(name, to, environment, shared, mode="replace")


@app.command
def approve(
    name: _Reference,
    *,
    to: _Destinations,
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "dev",
    shared: CommonOptions = SHARED,
) -> None:
    """Add destinations to a credential's binding. A site then deploys a change that it held."""
    _change_binding(name, to, environment, shared, mode="add")


@app.command
def unbind(
    name: _Reference,
    *,
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "dev",
    shared: CommonOptions = SHARED,
) -> None:
    """Remove a binding. A site then sends its own credential nowhere for the hub's processes."""
    _change_binding(name, (), environment, shared, mode="remove")


@app.command
def bindings(
    *,
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "dev",
    shared: CommonOptions = SHARED,
) -> None:
    """List the destinations to which each credential may be sent."""
    call = routes.LIST_BINDINGS.request("list credential bindings", environment)
    shared.request_and_print(call, columns=("credential", "restricted", "destinations", "source"))


def _change_binding(
    name: str, to: tuple[str, ...], environment: str, shared: CommonOptions, *, mode: str
) -> None:
    body = {"credential": name, "destinations": list(to), "mode": mode}
    call = routes.CHANGE_BINDING.request(f"change the binding of {name}", environment, body=body)
    view = shared.request(replace(call, rolls_out=is_name(name)))
    output.show(view, form=shared.output)
    if to and view["is_set"] is False:
        output.print_status(f"warning: {environment} has no credential {name} yet")


def _put(
    name: str, file: Path | None, environment: str, shared: CommonOptions, *, condition: str
) -> None:
    body: dict[str, Any] = {
        "value": _read_value(name, file, environment, shared.site),
        "if": condition,
    }
    route = routes.SET_CREDENTIAL if shared.site is None else routes.SET_SITE_CREDENTIAL
    _send(route, f"set {name}", (environment, name), body, shared)


def _send(
    route: Route, action: str, names: tuple[str, ...], body: Any, shared: CommonOptions
) -> None:
    if shared.site == "":
        raise Failure("--site is empty", hint="pass the name of a site", code=ExitCode.WRONG_USAGE)
    if shared.site is not None:
        names = (*names, shared.site)
    # The hub stores a site's credential and delivers it later, so the request is not relayed.
    replace(shared, site=None).request_and_print(route.request(action, *names, body=body))


def _read_value(name: str, file: Path | None, environment: str, site: str | None) -> str:
    """Read the value from a file or stdin, minus its final newline, or from a hidden prompt."""
    if file is not None:
        try:
            value = (
                pfx_files.as_credential(input_documents.read_content(file))
                .removesuffix("\n")
                .removesuffix("\r")
            )
        except UnicodeDecodeError:
            raise Failure(
                f"{file} is not UTF-8 text",
                hint="encode the content as base64, if the connection accepts that",
                code=ExitCode.WRONG_USAGE,
            ) from None
    elif sys.stdin.isatty():
        value = getpass.getpass(f"{name}: ")
    else:
        raise Failure(
            f"no value was given for {name}, and stdin is not a terminal",
            hint=(
                f"pipe the value into: molecule credential set {name} --environment "
                f"{environment}{f' --site {site}' if site else ''} --file -"
            ),
            code=ExitCode.WRONG_USAGE,
        )
    if not value:
        raise Failure(f"the value of {name} is empty", code=ExitCode.WRONG_USAGE)
    return value

"""The `molecule environment encryption` commands."""

from typing import Annotated

from cyclopts import App, Parameter

from molecule.cli.access.environment import EnvironmentName
from molecule.cli.client import options, output
from molecule.cli.client.failures import Failure
from molecule.cli.client.options import SHARED, CommonOptions
from molecule.client import routes

app = App(name="encryption", help="Encrypt an environment's data on disk.")


@app.command
def show(environment: EnvironmentName, *, shared: CommonOptions = SHARED) -> None:
    """Show whether an environment's data is encrypted on disk."""
    call = routes.GET_ENCRYPTION.request(f"show the encryption of {environment}", environment)
    shared.request_and_print(call)


@app.command
def enable(
    environment: EnvironmentName,
    *,
    yes: Annotated[bool, Parameter(help="Skip the confirmation prompt.")] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Encrypt the new data of all environments on disk. This cannot be undone."""
    options.confirm(
        f"Encryption applies to ALL environments, not only {environment}, and cannot be undone. "
        "Without the master key, the data cannot be read. Enable encryption?",
        assume_yes=yes,
    )
    request = routes.ENABLE_ENCRYPTION.request(f"enable encryption for {environment}", environment)
    enabled = shared.request(request)
    output.show(enabled, form=shared.output)
    if unconfirmed := enabled["unconfirmed_voters"]:
        raise Failure(
            f"encryption is enabled, but {', '.join(unconfirmed)} did not confirm it",
            hint="check that each voter runs, then repeat this command",
        )

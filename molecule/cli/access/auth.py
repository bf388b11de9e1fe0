"""The `molecule auth` commands: check permissions."""

from typing import Annotated
from urllib.parse import quote

from cyclopts import App, Parameter

from molecule.cli.client import output
from molecule.cli.client.api_client import ApiRequest
from molecule.cli.client.failures import ExitCode
from molecule.cli.client.options import SHARED, CommonOptions, non_empty

app = App(name="auth", help="Check permissions.")


@app.command(name="can-i")
def can_i(
    permission: Annotated[str, Parameter(help="Permission, such as execution.cancel.")],
    *,
    environment: Annotated[str, Parameter(help="Environment. Default: the whole cluster.")] = "",
    process: Annotated[str, Parameter(help="Process. Default: the whole environment.")] = "",
    subject: Annotated[
        str, Parameter(name="--as", help="Check another subject, such as user:anna.")
    ] = "",
    shared: CommonOptions = SHARED,
) -> ExitCode:
    """Print yes and exit with 0 if you have a permission, or print no and exit with 1."""
    query = non_empty(environment=environment, process=process, **{"as": subject})
    path = f"/api/v1/permissions/{quote(permission, safe='')}"
    with shared.cluster() as cluster:
        check = cluster.request(ApiRequest(f"check {permission}", "GET", path, query=query)).value
    if shared.output == "table":
        print("yes" if check["allowed"] else "no")
    else:
        output.show(check, form=shared.output)
    return ExitCode.DONE if check["allowed"] else ExitCode.FAILED

"""The `molecule version` command."""

import platform
from typing import Annotated

from cyclopts import Parameter

from molecule import __version__
from molecule.cli.client import output
from molecule.cli.client.output import OutputFormat


def version(
    *,
    form: Annotated[
        OutputFormat,
        Parameter(name=["--output", "-o"], help="Output format: table (default), json or yaml."),
    ] = "table",
) -> None:
    """Show the Molecule and Python versions."""
    versions = {"molecule": __version__, "python": platform.python_version()}
    output.show(versions, form=form)

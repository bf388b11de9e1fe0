"""The `molecule completion` command."""

from typing import Annotated, Final, Literal

from cyclopts import Parameter

from molecule.cli.client import linux_commands

_ZSH_REGISTRATION: Final = """compdef _cyclopts_molecule molecule
if [[ $funcstack[1] == _molecule ]]; then _cyclopts_molecule "$@"; fi"""
"""Without this, the script works only when it is autoloaded from a file `_cyclopts_molecule`."""


def completion(
    shell: Annotated[Literal["bash", "zsh", "fish"], Parameter(help="The shell to complete in.")], /
) -> None:
    """Print a shell completion script."""
    from molecule.cli.main import app

    # Generating the script imports every command, which fails for those that need Linux.
    for command in linux_commands.unavailable():
        group, _, name = command.rpartition(" ")
        del (app[group] if group else app)[name]
    print(app.generate_completion(shell=shell))
    if shell == "zsh":
        print(_ZSH_REGISTRATION)

"""Read passwords from a hidden prompt or standard input.

Passwords are never passed as arguments, because other users can see a process's arguments.
"""

import getpass
import sys

from molecule.cli.client.failures import ExitCode, Failure


def read_password(label: str) -> str:
    """Prompt for a password, or read one line if standard input is not a terminal."""
    try:
        password = getpass.getpass(f"{label}: ") if sys.stdin.isatty() else sys.stdin.readline()
        password.encode()
    except EOFError:
        password = ""
    except UnicodeError:
        raise Failure(f"the {label} is not UTF-8 text", code=ExitCode.WRONG_USAGE) from None
    password = password.removesuffix("\n").removesuffix("\r")
    if not password:
        raise Failure(
            f"no {label} was given",
            hint="run the command in a terminal, or pipe in one password per line",
            code=ExitCode.WRONG_USAGE,
        )
    return password


def read_new_password() -> str:
    """Read a new password. A terminal asks twice, to catch typing errors."""
    password = read_password("new password")
    if sys.stdin.isatty() and read_password("repeated password") != password:
        raise Failure("the passwords differ; nothing was changed", code=ExitCode.WRONG_USAGE)
    return password

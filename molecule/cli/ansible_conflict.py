"""Detect Ansible's Molecule test tool, which also installs a package named `molecule`.

When both are installed, their files mix and cause confusing failures, so the CLI refuses to start.
"""

from collections.abc import Callable
from importlib.metadata import Distribution

from molecule.cli.client.failures import ExitCode, Failure

_ANSIBLE_DISTRIBUTION = "molecule"


def check_not_installed(discover: Callable[..., object] = Distribution.discover) -> None:
    """Raise `Failure` if Ansible's Molecule is installed. Reads package names, not metadata."""
    if any(True for _ in discover(name=_ANSIBLE_DISTRIBUTION)):  # type: ignore[attr-defined]  # an iterable
        raise Failure(
            "Ansible's Molecule is installed in the same Python environment",
            why="both are imported as `molecule`, so neither works reliably",
            hint="install molecule-runtime in a separate virtual environment",
            code=ExitCode.WRONG_USAGE,
        )

"""Install Molecule from this bundle into a virtual environment, without using the network.

`install.py server ...` installs into /opt/molecule, and then runs `molecule server ...`.
"""

# This file is copied into the bundle. It uses only the standard library and Python 3.6 syntax, so
# that an old interpreter can still print the version error.

import argparse
import json
import os
import platform
import subprocess
import sys
from pathlib import Path

BUNDLE = Path(__file__).resolve().parent
PYTHON = f"{sys.version_info[0]}.{sys.version_info[1]}"
MIN_PYTHON = (3, 14, 5)
SERVER_FOLDER = Path("/opt/molecule")
INSTALLED = "bundle-requirements.txt"
SIGNATURE = "bundle-signature.json"


def main() -> None:
    os.umask(0o022)  # The service's user has to read the installation.
    if len(sys.argv) > 2 and sys.argv[1] == "server":
        _set_up_server()
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="the environment to create or upgrade")
    folder = parser.parse_args().folder.absolute()
    try:
        problem = _platform_problem() or _folder_problem(folder) or _install(folder)
    except OSError as error:
        problem = str(error)
    if problem:
        sys.exit(f"install: {problem}")
    sys.stdout.write(f"Installed {folder / 'bin' / 'molecule'}\n")


def _set_up_server() -> None:
    if os.geteuid() != 0:
        sys.exit("install: only root can set up a server. Use sudo.")
    try:
        problem = _platform_problem() or _folder_problem(SERVER_FOLDER) or _install_for_server()
    except OSError as error:
        problem = str(error)
    if problem:
        sys.exit(f"install: {problem}")
    program = str(SERVER_FOLDER / "bin" / "molecule")
    os.execv(program, [program, *sys.argv[1:]])  # noqa: S606


def _install_for_server() -> str:
    """Install unless this bundle is installed, and never replace the files of an existing node."""
    installed = SERVER_FOLDER / INSTALLED
    if installed.exists() and installed.read_bytes() == (BUNDLE / "requirements.txt").read_bytes():
        return ""
    if (SERVER_FOLDER / "bin" / "molecule").exists() and Path("/etc/molecule/node.yaml").exists():
        return (
            "this server's node uses another build of Molecule. To upgrade it, stop the node and "
            f"run: install.py {SERVER_FOLDER}"
        )
    sys.stderr.write(f"installing Molecule in {SERVER_FOLDER}\n")
    return _install(SERVER_FOLDER)


def _platform_problem() -> str:
    target = json.loads((BUNDLE / "platform.json").read_text())
    if target["python"] != PYTHON:
        return (
            f"this bundle needs Python {target['python']}, but {sys.executable} is {PYTHON}. "
            f"Run it with python{target['python']}, or build a bundle with Python {PYTHON}."
        )
    if sys.version_info[:3] < MIN_PYTHON:
        return (
            f"Molecule needs Python {'.'.join(map(str, MIN_PYTHON))} or newer, but "
            f"{sys.executable} is {platform.python_version()}. Upgrade Python first."
        )
    library, version = platform.libc_ver()
    glibc = [int(part) for part in version.split(".")[:2]] if library == "glibc" else []
    if target["machine"] != platform.machine() or glibc < target["glibc"]:
        return (
            f"this bundle needs {target['machine']} Linux with glibc "
            f"{'.'.join(map(str, target['glibc']))} or newer, but this is {platform.platform()}. "
            "Build the bundle on a system like this one."
        )
    return ""


def _folder_problem(folder: Path) -> str:
    is_upgrade = (folder / "pyvenv.cfg").exists() and (folder / f"lib/python{PYTHON}").exists()
    if folder.exists() and any(folder.iterdir()) and not is_upgrade:
        return (
            f"{folder} is neither empty nor a virtual environment of Python {PYTHON}. "
            "Move it away, or choose another folder."
        )
    return ""


def _install(folder: Path) -> str:
    has_pip = (folder / "bin" / "pip").exists()
    if not has_pip and subprocess.call([sys.executable, "-m", "venv", str(folder)]):
        return (
            f"cannot create a virtual environment in {folder}. Check that you may write there. "
            "Debian and Ubuntu also need the package python3-venv."
        )
    command = [str(folder / "bin" / "python"), "-I", "-m", "pip", "--isolated", "install", "-q"]
    command += ["--no-index", "--no-deps", "--require-hashes", "--disable-pip-version-check"]
    # Two builds of a development version have the same number.
    command += ["--force-reinstall", "-r", "requirements.txt"]
    (folder / INSTALLED).write_bytes(b"")
    # A hub would otherwise assume that the bundle which it sent is still installed.
    (folder / SIGNATURE).unlink(missing_ok=True)
    if subprocess.call(command, cwd=BUNDLE):
        return "pip failed; see above. If a wheel is missing or altered, unpack the bundle again."
    (folder / INSTALLED).write_bytes((BUNDLE / "requirements.txt").read_bytes())
    return ""


if __name__ == "__main__":
    main()

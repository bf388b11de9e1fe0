"""The `molecule connector new` command: create a connector from `template/`.

Invariant: existing files are never modified, apart from the generated files of a checkout.
"""

import keyword
import re
import shlex
import subprocess
import sys
from pathlib import Path
from typing import Annotated, Final

from cyclopts import Parameter

from molecule import __version__
from molecule.cli.authoring.scaffold import YAML_KEYWORDS, write_new_file
from molecule.cli.client import output
from molecule.cli.client.failures import ExitCode, Failure
from molecule.component.registry import built_in_components

_TEMPLATE: Final = Path(__file__).with_name("template")
_NAME: Final = re.compile(r"[a-z][a-z0-9]*(-[a-z0-9]+)*")
_NAME_LENGTH_MAX: Final = 40
_BUILT_IN_NAME_LENGTH_MAX: Final = 24
"""With a longer name, the generated code would exceed the checkout's line length."""
_BUILT_IN_FOLDERS: Final = {"package": "molecule/connectors", "tests": "tests/connectors"}
_RESERVED: Final = frozenset({"runtime", *YAML_KEYWORDS})
"""Installing a package named `molecule-runtime` would replace Molecule itself."""


def new(
    name: Annotated[str, Parameter(help="Name of the connector. Use a-z, 0-9 and hyphens.")],
    *,
    folder: Annotated[
        Path | None,
        Parameter(
            name=["--folder", "-f"],
            help="Folder of the package or checkout. Default: molecule-NAME, or . with --built-in.",
        ),
    ] = None,
    built_in: Annotated[
        bool, Parameter(negative="", help="Add the connector to a checkout of Molecule instead.")
    ] = False,
) -> None:
    """Create a package with a REST connector, an operation, a trigger, tests and a manual."""
    _check_name(name)
    folder = folder or Path("." if built_in else f"molecule-{name}")
    if built_in:
        _check_checkout(name, folder)
    rendered = _built_in_files(name) if built_in else _package_files(name)
    files = {folder / path: text for path, text in rendered.items()}
    if existing := [str(path) for path in files if path.exists()]:
        raise Failure(
            f"nothing was written, to avoid overwriting {', '.join(existing)}",
            hint="choose another name, or another folder with --folder",
        )
    for path, text in files.items():
        write_new_file(path, text)
        print(path)
    test = "pip install -e '.[test]' && pytest"
    if built_in:
        _regenerate(folder)
        test = f"./dev check && ./dev test tests/connectors/{name.replace('-', '_')}"
    output.print_status(f"test it with: cd {shlex.quote(str(folder))} && {test}")


def _regenerate(root: Path) -> None:
    """Add the connector to the checkout's generated tables and pages."""
    command = (sys.executable, "-m", "tools.check_docs", "--write")
    if subprocess.run(command, cwd=root, check=False).returncode:  # noqa: S603
        raise Failure(
            "the connector was created, but generating the documentation failed",
            hint="fix the problems above, and run ./dev docs",
        )


def _check_name(name: str) -> None:
    if len(name) > _NAME_LENGTH_MAX or not _NAME.fullmatch(name):
        raise Failure(
            f"{name!r} is not a valid connector name",
            hint=(
                f"start with a letter, and use at most {_NAME_LENGTH_MAX} characters from a-z, 0-9 "
                "and inner hyphens, such as help-desk"
            ),
            code=ExitCode.WRONG_USAGE,
        )
    taken = {component.connector for component in built_in_components().components()}
    if name in _RESERVED or name in taken:
        raise Failure(
            f"the name {name} is reserved or belongs to a built-in component",
            hint=f"choose another name, such as {name}-api",
            code=ExitCode.WRONG_USAGE,
        )


def _check_checkout(name: str, root: Path) -> None:
    if not (root / "dev").is_file() or not (root / "molecule/connectors").is_dir():
        raise Failure(
            f"{root.resolve()} is not a checkout of Molecule",
            hint="name the checkout with --folder, or leave out --built-in to create a package",
            code=ExitCode.WRONG_USAGE,
        )
    module = name.replace("-", "_")
    taken = {path.stem for path in root.glob("molecule/connector*/*")}
    if module in taken or keyword.iskeyword(module) or len(name) > _BUILT_IN_NAME_LENGTH_MAX:
        raise Failure(
            f"{module} cannot be the name of a new folder in molecule/connectors",
            hint=(
                f"choose a name of at most {_BUILT_IN_NAME_LENGTH_MAX} characters that is neither "
                "a Python keyword nor a module there or in molecule/connector_base"
            ),
            code=ExitCode.WRONG_USAGE,
        )


def _package_files(name: str) -> dict[str, str]:
    """Return the text of each file by its path in the package's folder."""
    package = f"molecule_{name.replace('-', '_')}"
    files = _render(
        name, package=package, fake_api="fake_api", depth="1", manual="README.md", since=""
    )
    del files["page.md"]
    return {re.sub("^package/", f"{package}/", path): text for path, text in files.items()}


def _built_in_files(name: str) -> dict[str, str]:
    """Return the text of each file by its path in the checkout."""
    module, manual = name.replace("-", "_"), f"docs/connectors/{name}.md"
    release = ".".join(__version__.split(".")[:3])
    files = _render(
        name,
        module=module,
        package=f"molecule.connectors.{module}",
        fake_api=f"tests.connectors.{module}.fake_api",
        depth="3",
        manual=manual,
        since=f'\n        since="{release}",',
    )
    result, example = {f"tests/connectors/{module}/__init__.py": ""}, []
    for path, text in files.items():
        folder, _, rest = path.partition("/")
        if folder == "example":
            example.append(f"```yaml\n# {rest}\n{text}```")
        elif folder in _BUILT_IN_FOLDERS:
            result[f"{_BUILT_IN_FOLDERS[folder]}/{module}/{rest}"] = text
    return {**result, manual: files["page.md"].replace("@example@", "\n\n".join(example))}


def _render(name: str, **values: str) -> dict[str, str]:
    """Return the text of each template by its path, with each `@key@` replaced by its value."""
    values |= {"name": name, "title": name.replace("-", " ").capitalize(), "version": __version__}
    files = {}
    for source in sorted(_TEMPLATE.rglob("*.tmpl")):
        path = source.relative_to(_TEMPLATE).with_suffix("").as_posix()
        text = source.read_text(encoding="utf-8")
        for key, value in values.items():
            text = text.replace(f"@{key}@", value)
        files[path.replace("/name.", f"/{name}.")] = text
    return files

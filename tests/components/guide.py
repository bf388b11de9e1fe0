"""Extract the files that a connector guide shows, each in a code block below its path."""

import re
import tomllib
from pathlib import Path
from typing import Final

from tests.tidy.source import ROOT

_FILE: Final = re.compile(r"^`([\w./-]+)`\n\n```\w+\n(.*?)^```$", re.DOTALL | re.MULTILINE)


def shown_files(page: str = "docs/extending/protocols.md") -> dict[str, str]:
    """Return the text of each file by its path."""
    return dict(_FILE.findall((ROOT / page).read_text(encoding="utf-8")))


def install(folder: Path, files: dict[str, str]) -> None:
    """Write a package's files, and the metadata that installing them would create."""
    project = tomllib.loads(files["pyproject.toml"])["project"]
    ((group, entries),) = project["entry-points"].items()
    info = f"{project['name'].replace('-', '_')}-{project['version']}.dist-info"
    lines = [f"[{group}]", *(f"{name} = {module}" for name, module in entries.items())]
    metadata = {
        f"{info}/METADATA": f"Name: {project['name']}\nVersion: {project['version']}\n",
        f"{info}/entry_points.txt": "\n".join(lines),
    }
    for path, text in (files | metadata).items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_text(text)

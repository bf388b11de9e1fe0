"""Generates the table of Helm values from the comments in `values.yaml`."""

import json
import re
from typing import Any, Final

import yaml

from tools.repository import ROOT

FILE: Final = ROOT / "helm" / "molecule" / "values.yaml"


def values() -> str:
    """Return a table with one row for each documented value."""
    rows = ["| Value | Default | Description |", "| --- | --- | --- |"]
    for path, default, description in documented(FILE.read_text(encoding="utf-8")):
        shown = "" if default in ("", {}, []) else f"`{json.dumps(default, ensure_ascii=False)}`"
        rows.append(f"| `{path}` | {shown} | {description} |")
    return "\n".join(rows)


def documented(text: str) -> list[tuple[str, Any, str]]:
    """Return each value's path, default and comment. Raise ValueError if a comment is missing."""
    defaults, comment = yaml.safe_load(text), ""
    entries: list[tuple[str, Any, str]] = []
    path: list[str] = []
    documented_depth: int | None = None
    for line in text.splitlines():
        if not line.strip():
            comment = ""  # a comment followed by a blank line describes the file, not a value
            continue
        if line.lstrip().startswith("#"):
            comment = f"{comment} {line.strip(' #')}".strip()
            continue
        key = re.match(r"( *)([\w./-]+):", line)
        depth = len(line) - len(line.lstrip())
        if documented_depth is not None and depth > documented_depth:
            continue  # part of a value that is documented as a whole
        documented_depth = None
        if key is None:
            raise ValueError(f"cannot parse this line of values.yaml: {line}")
        path = [*path[: depth // 2], key[2]]
        value = defaults
        for name in path:
            value = value[name]
        if comment:
            entries.append((".".join(path), value, comment))
            documented_depth = depth
        elif not line.rstrip().endswith(":"):
            raise ValueError(f"{'.'.join(path)} has no comment")
        comment = ""
    return entries

"""Extract the files that `docs/connectors.md` shows, each in a code block below its path."""

import re
from typing import Final

from tests.tidy.source import ROOT

_FILE: Final = re.compile(r"^`([\w./-]+)`\n\n```\w+\n(.*?)^```$", re.DOTALL | re.MULTILINE)


def shown_files() -> dict[str, str]:
    """Return the text of each file by its path."""
    page = (ROOT / "docs/connectors.md").read_text(encoding="utf-8")
    return dict(_FILE.findall(page))

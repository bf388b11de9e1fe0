"""Check the history of a run again and render its report."""

import argparse
import json
import sys
from collections.abc import Sequence
from pathlib import Path

from chaos.history import BrokenHistory, History
from chaos.report import figures
from chaos.report.page import page
from chaos.runner.main import exit_code, tell
from chaos.verdict import judge


def main(argv: Sequence[str]) -> int:
    """Return the run's exit code, or 2 if the history is invalid or writing fails."""
    parser = argparse.ArgumentParser(
        prog="./dev chaos report",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("history", type=Path, help="history.jsonl of a run, or its folder")
    parser.add_argument("--html", type=Path, help="write the HTML report to this file")
    parser.add_argument("--json", type=Path, help="write the JSON report to this file")
    given = parser.parse_args(argv)
    path = given.history / "history.jsonl" if given.history.is_dir() else given.history
    try:
        with path.open(encoding="utf-8", errors="replace") as file:
            history = History.read(file)
    except OSError as error:
        sys.stderr.write(
            f"chaos report: {path}: {error.strerror}\n"
            "  next: pass the folder that was given to the run with --out\n"
        )
        return 2
    except BrokenHistory as error:
        sys.stderr.write(
            f"chaos report: {path}: {error}\n"
            "  next: if `molecule chaos run` wrote it, use `molecule chaos report`\n"
        )
        return 2
    verdict = judge(history)
    found = figures.of(history, verdict)
    tell(history, verdict)
    try:
        if given.html is not None:
            given.html.write_text(page(found), encoding="utf-8")
        if given.json is not None:
            given.json.write_text(json.dumps(found, indent=1) + "\n", encoding="utf-8")
    except OSError as error:
        sys.stderr.write(f"chaos report: the report cannot be written: {error}\n")
        return 2
    return exit_code(verdict)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

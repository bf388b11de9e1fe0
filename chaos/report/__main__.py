"""Check the history of a run again and render its report."""

import argparse
import json
import sys
from collections.abc import Sequence
from pathlib import Path

from chaos.checker import check_history
from chaos.report import report_data
from chaos.report.html_report import render_page
from chaos.runner.main import exit_code, print_result
from molecule.chaos.history.files import FILE, read_history
from molecule.chaos.history.validation import BrokenHistory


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
    args = parser.parse_args(argv)
    path = args.history / FILE if args.history.is_dir() else args.history
    try:
        history = read_history(path)
    except OSError as error:
        sys.stderr.write(
            f"chaos report: {path}: {error.strerror}\n"
            "  next: pass the folder that was given to the run with --out\n"
        )
        return 2
    except BrokenHistory as error:
        sys.stderr.write(f"chaos report: {path}: {error}\n")
        return 2
    if not history.header.is_from_harness:
        sys.stderr.write(
            f"chaos report: {path}: `molecule chaos run` recorded this history\n"
            "  next: use `molecule chaos report`\n"
        )
        return 2
    result = check_history(history)
    report = report_data.build_report_data(history, result)
    print_result(history, result)
    try:
        if args.html is not None:
            args.html.write_text(render_page(report), encoding="utf-8")
        if args.json is not None:
            args.json.write_text(json.dumps(report, indent=1) + "\n", encoding="utf-8")
    except OSError as error:
        sys.stderr.write(f"chaos report: the report cannot be written: {error}\n")
        return 2
    return exit_code(result)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

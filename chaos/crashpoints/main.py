"""Simulate a crash after every write, sync and rename of the storage classes.

    ./dev chaos crashpoints
    ./dev chaos crashpoints --script journal --point 31

The exit code is 1 if there is a violation or too few crash points, and 2 if the test cannot run on
this machine.
"""

import argparse
import json
import shutil
import subprocess
import sys
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Final

from chaos.crashpoints import campaign
from chaos.crashpoints.scripts import SCRIPTS
from chaos.git_commit import current_commit

POINTS_MIN: Final[Mapping[str, int]] = {
    "journal": 100,
    "data-folder": 150,
    "documents": 180,
    "outbox": 60,
    "state": 180,
    "voter": 300,
}
"""The minimum number of crash points per script. Fewer mean that the trace missed calls or that the
script lost steps.
"""


def main(argv: Sequence[str]) -> int:
    """Run the crash-point tests and return the exit code."""
    parser = _parser()
    args = parser.parse_args(argv)
    if args.point is not None and len(args.script or ()) != 1:
        parser.error("--point requires exactly one --script")
    refusal = unavailable_reason()
    if refusal:
        print(f"crash points: {refusal}", file=sys.stderr)
        return 2
    scripts = args.script or list(SCRIPTS)
    if len(scripts) == 1:
        results = [campaign.run(scripts[0], point=args.point).to_json()]
    else:
        # Start the longest script first, so that no CPU is idle at the end.
        longest_first = sorted(scripts, key=POINTS_MIN.__getitem__, reverse=True)
        with ThreadPoolExecutor(args.processes) as pool:
            results = list(pool.map(_run_in_subprocess, longest_first))
        results.sort(key=lambda result: scripts.index(result["script"]))
    if args.json is not None:
        summary = {"commit": current_commit(), "scripts": results}
        args.json.write_text(json.dumps(summary, indent=1) + "\n", encoding="utf-8")
    failures = [
        fault for result in results for fault in _failures(result, is_full_run=args.point is None)
    ]
    for result in results:
        kinds = ", ".join(f"{kind} {count}" for kind, count in result["kinds"].items())
        print(f"{result['script']}: {result['points']} points, {result['judged']} states ({kinds})")
    for fault in failures:
        print(fault)
    checked = sum(result["judged"] for result in results)
    print(f"{checked} states after a crash, {len(failures)} violations")
    return 1 if failures else 0


def unavailable_reason() -> str:
    """Return why crash-point tests cannot run here, or an empty string if they can."""
    if shutil.which("strace") is None:
        return "strace is missing; install it (Debian: apt-get install strace)"
    tried = subprocess.run(
        ["strace", "-qq", "-e", "trace=none", sys.executable, "-c", ""],
        capture_output=True,
        text=True,
        check=False,
    )
    if tried.returncode != 0:
        return f"strace cannot trace a process here: {tried.stderr.strip()[-200:]}"
    return ""


def _failures(result: Mapping[str, Any], *, is_full_run: bool) -> list[str]:
    failures = [f"violation: ./dev chaos crashpoints {text}" for text in result["violations"]]
    least = POINTS_MIN[result["script"]]
    if is_full_run and result["points"] < least:
        failures.append(f"{result['script']}: {result['points']} points, at least {least} expected")
    if not result["judged"]:
        failures.append(
            f"{result['script']}: no state was checked: the script has no such crash point"
        )
    return failures


def _run_in_subprocess(script: str) -> dict[str, Any]:
    """Check a script in a subprocess, so that scripts can run in parallel."""
    command = [sys.executable, "-m", "chaos.crashpoints.isolated_campaign", script]
    ran = subprocess.run(command, capture_output=True, text=True, check=False)
    if ran.returncode != 0:
        raise RuntimeError(f"checking {script} failed: {ran.stderr[-2000:]}")
    result: dict[str, Any] = json.loads(ran.stdout)
    return result


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="./dev chaos crashpoints",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument(
        "--script", action="append", choices=list(SCRIPTS), help="run only this script (repeatable)"
    )
    parser.add_argument(
        "--point", type=int, help="check only this crash point; requires one --script"
    )
    parser.add_argument("--processes", type=int, default=2)
    parser.add_argument("--json", type=Path, help="also write the result to this JSON file")
    return parser

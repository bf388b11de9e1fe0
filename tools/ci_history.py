"""Summarize the recorded CI runs: the implementation of `.ci/run history`."""

import json
import sys
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

_SLOWEST_SHOWN: Final = 20


def summary(records: Path) -> Iterator[str]:
    """Yield the lines that list each failure with its runs, and the slowest test files."""
    runs = sorted(path.parent for path in records.glob("*/results"))
    failures: defaultdict[str, list[str]] = defaultdict(list)
    passes: Counter[str] = Counter()
    latest_s: dict[str, float] = {}
    for run in runs:
        for line in (run / "results").read_text(encoding="utf-8").splitlines():
            code, _, stage = line.split("\t")
            if code == "0":
                passes[f"stage: {stage}"] += 1
            else:
                failures[f"stage: {stage}"].append(f"{run.name}/{stage}.log")
        for file in sorted(run.glob("*.jsonl")):
            durations_s: defaultdict[str, float] = defaultdict(float)
            outcomes: defaultdict[str, set[str]] = defaultdict(set)
            for entry in _entries(file):
                durations_s[entry["test"]] += entry["seconds"]
                if entry["phase"] == "call" or entry["outcome"] == "failed":
                    outcomes[entry["test"]].add(entry["outcome"])
            for test, seen in outcomes.items():
                passes[test] += seen == {"passed"}
                if "failed" in seen:
                    failures[test].append(f"{run.name}/{file.name}")
            latest_s |= durations_s
    yield f"Runs in {records}: {len(runs)}"
    yield "\nFailures:" if failures else "\nNo failure is recorded."
    for name, files in sorted(failures.items(), key=lambda item: -len(item[1])):
        yield f"{name} (failed: {len(files)}, passed: {passes[name]})"
        yield from (f"    {file}" for file in files)
    files_s: defaultdict[str, float] = defaultdict(float)
    for test, seconds in latest_s.items():
        files_s[test.partition("::")[0]] += seconds
    yield "\nSlowest files, by the latest duration of each test:"
    for name, seconds in sorted(files_s.items(), key=lambda item: -item[1])[:_SLOWEST_SHOWN]:
        yield f"{seconds:6.0f} s  {name}"


def _entries(file: Path) -> Iterator[dict[str, Any]]:
    for line in file.read_text(encoding="utf-8").splitlines():
        with suppress(json.JSONDecodeError):  # A killed run can leave half a line.
            yield json.loads(line)


if __name__ == "__main__":
    sys.stdout.writelines(f"{line}\n" for line in summary(Path(sys.argv[1])))

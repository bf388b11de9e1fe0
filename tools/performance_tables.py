"""Format benchmark results for the terminal and for docs/reference/performance.md."""

import json
from collections.abc import Iterator, Mapping
from typing import Any, Final

from tools import bulk_tables
from tools.benchmark_labels import label
from tools.repository import ROOT

RESULTS: Final = ROOT / "docs" / "reference"
_VERDICTS: Final = {True: "met", False: "missed", None: ""}


def lines(result: Mapping[str, Any]) -> Iterator[str]:
    """Yield one terminal line per figure."""
    for each in result["figures"]:
        yield (
            f"{each['workload']:14} {label(each['name']):42} {each['median']:>9,}"
            f" {each['unit']:13} {each['goal']:32} {_VERDICTS[each['met']]}"
        )


def performance(name: str = "performance") -> str:
    """Return the generated section for the committed result file `name`."""
    path = RESULTS / f"{name}.json"
    if not path.exists():
        return "No result has been recorded."
    result = json.loads(path.read_text(encoding="utf-8"))
    if "loads" in result:
        return loads_section(result)
    if "bulk" in result:
        return bulk_section(result)
    return comparison_table(result) if "peer" in result else table(result)


def bulk_section(result: Mapping[str, Any]) -> str:
    """Return Markdown for the bulk jobs: compared with dlt, or on Molecule alone by size."""
    jobs = result["bulk"]
    runs = len(next(iter(jobs[0]["times"].values()))["runs"])
    if "peer" not in result:
        method = "One run of each." if runs == 1 else f"Medians of {runs} runs."
        return f"{_caption(result)} {method}\n\n{bulk_tables.scale(jobs)}"
    sizes = " and ".join(f"{rows:,}" for rows in sorted({job["rows"] for job in jobs}))
    method = "One pair" if runs == 1 else f"Medians of {runs} pairs"
    tables = bulk_tables.comparison(jobs, result["peer"]["version"])
    return f"{_caption(result)} {method}, with {sizes} rows.\n\n{tables}"


def loads_section(result: Mapping[str, Any]) -> str:
    """Return Markdown with a row for each ordinary load and size."""
    figures = {(figure["workload"], figure["name"]): figure for figure in result["loads"]}
    rows = ["| Job | Size | CPU time (runs) | Goal | Peak worker memory |", "|---|---|---|---|---|"]
    for (job, name), cpu in figures.items():
        if (size := name.removesuffix(", CPU")) != name:
            memory = figures[job, f"{size}, worker memory"]
            goal = cpu["goal"] and f"{cpu['goal']}: {_VERDICTS[cpu['met']]}"
            rows.append(
                f"| `{job}` | {size} | {cpu['median']:,} {cpu['unit']} ({len(cpu['runs'])}) "
                f"| {goal} | {memory['maximum']:,} MB ({_VERDICTS[memory['met']]}) |"
            )
    return "\n".join([_caption(result), "", *rows])


def table(result: Mapping[str, Any]) -> str:
    """Return Markdown that describes the machine and compares each figure with its goal."""
    caption = _caption(result)
    client_shares = [
        note["client_cpu_share"]
        for figure in result["figures"]
        for note in figure["notes"][:1]
        if "client_cpu_share" in note
    ]
    if client_shares:
        caption += f" The client used up to {max(client_shares):.0%} of the CPU time."
    rows = ["| Figure | Median (runs) | Goal |", "|---|---|---|"]
    has_several = len({figure["workload"] for figure in result["figures"]}) > 1
    for figure in result["figures"]:
        name = label(figure["name"])
        title = f"`{figure['workload']}`: {name}" if has_several else name[0].upper() + name[1:]
        goal = f"{figure['goal']}: {_VERDICTS[figure['met']]} " if figure["goal"] else ""
        rows.append(
            f"| {title} | {figure['median']:,} {figure['unit']} ({len(figure['runs'])}) | {goal}|"
        )
    return "\n".join([caption, "", *rows])


def comparison_table(result: Mapping[str, Any]) -> str:
    """Return Markdown that compares Molecule with a peer system, and their CPU time by process."""
    peer, rows = result["peer"], result["rows"]
    caption = (
        f"{_caption(result)} Medians of {len(rows[0]['ratio']['runs'])} pairs, with version "
        f"{peer['sdk']} of {peer['name']}'s Python SDK."
    )
    if not result["fast_failover"]:
        caption += " Molecule ran without `fast_failover`."
    figures = [
        f"| Workload | Molecule | {peer['name']} {peer['version']} | Ratio (range) | Goal |",
        "|---|---|---|---|---|",
    ]
    cpu = [f"| CPU time per execution, µs | Molecule | {peer['name']} |", "|---|---|---|"]
    for row in rows:
        ours, theirs, ratio = row["molecule"], row["peer"], row["ratio"]
        name = ours["name"][0].upper() + ours["name"][1:]
        figures.append(
            f"| {name} | {ours['median']:,} {ours['unit']} | {theirs['median']:,} {theirs['unit']} "
            f"| {ratio['median']} ({ratio['minimum']} to {ratio['maximum']}) "
            f"| {ratio['goal']}: {_VERDICTS[ratio['met']]} |"
        )
        # With one caller, the time per execution is mostly the cost of waking idle processes.
        if ours["unit"] == "executions/s":
            cpu.append(f"| {name} | {_cpu_by_role(ours)} | {_cpu_by_role(theirs)} |")
    return "\n".join([caption, "", *figures, "", *cpu])


def _cpu_by_role(figure: Mapping[str, Any]) -> str:
    return ", ".join(f"{role} {us:,}" for role, us in figure["cpu_us_each"].items() if us)


def _caption(result: Mapping[str, Any]) -> str:
    machine = result["machine"]
    caption = (
        f"{result['taken']}, commit {machine['commit']}: {machine['cores']} cores of "
        f"{machine['model']}, {machine['memory_gb']} GB, Linux {machine['kernel']}, Python "
        f"{machine['python']}, initial load average {result['load_average_before']}."
    )
    if result["quick"]:
        caption += " Shortened workloads, for a comparison only."
    return caption

"""The `molecule process replay` command: try a change on the inputs of past executions."""

import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final, Literal

from cyclopts import Parameter

from molecule.cli.authoring.apply import collect_files
from molecule.cli.authoring.conflict_options import UNSETTLED, ConflictOptions
from molecule.cli.client import output, version_lookup
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import (
    SHARED,
    CommonOptions,
    RunEnvironment,
    consent,
    non_empty,
    parse_duration_ms,
)
from molecule.client import routes

if TYPE_CHECKING:
    from molecule.model.responses.replays import ReplayExample, ReplayPage

_EXIT_CODES: Final = {
    "same": ExitCode.DONE,
    "empty": ExitCode.DONE,
    "different": ExitCode.DIFFERENT,
    "failing": ExitCode.FAILED,
    "incomplete": ExitCode.OUTCOME_UNKNOWN,
}
_HEADINGS: Final = {
    "failing": "Would now fail",
    "different": "Different",
    "fixed": "Would no longer fail",
}


def replay(
    process: Annotated[str, Parameter(help="Name of the process.")],
    *,
    environment: RunEnvironment = "",
    file: Annotated[
        Path,
        Parameter(
            name=["--file", "-f"],
            help="Repository folder with the change. Default: the current folder.",
        ),
    ] = Path(),
    from_: Annotated[
        str, Parameter(name="--from", help="Try the version that is active in this environment.")
    ] = "",
    version: Annotated[str, Parameter(help="Try this stored version (hash or prefix).")] = "",
    promotion: Annotated[str, Parameter(help="Try this change, which awaits approval.")] = "",
    since: Annotated[str, Parameter(help="How far to go back. Default: 7d.")] = "7d",
    limit: Annotated[int, Parameter(help="Maximum number of executions. Default: 10000.")] = 10_000,
    allow_reads: Annotated[
        bool, Parameter(help="Send the reads that were not recorded to the real systems.")
    ] = False,
    save_test: Annotated[
        str, Parameter(help="Only save this execution as a test case in the folder's tests/.")
    ] = "",
    expect: Annotated[
        Literal["active", "new"],
        Parameter(help="The version whose result the saved test expects. Default: active."),
    ] = "active",
    json: Annotated[bool, Parameter(help="The same as --output json.")] = False,
    conflicts: ConflictOptions = UNSETTLED,
    shared: CommonOptions = SHARED,
) -> int:
    """Show what a change would have done to recent executions, without writing anything."""
    body: dict[str, Any] = non_empty(from_environment=from_, version=version, promotion=promotion)
    if len(body) > 1:
        message = "pass only one of --from, --version and --promotion"
        raise Failure(message, code=ExitCode.WRONG_USAGE)
    selection = {"window_ms": parse_duration_ms(since, "--since"), "limit": limit}
    form: output.OutputFormat = "json" if json else shared.output
    with shared.cluster() as cluster:
        environment = environment or _only_environment(cluster, process)
        body = body or {"files": collect_files(file, environment), "repository": True}
        body |= {"environment": environment, **consent(reads=allow_reads), **conflicts.body()}
        if save_test:
            side = "baseline" if expect == "active" else "candidate"
            _save_test(cluster, process, body | {"execution": save_test, "expect": side}, file)
            return ExitCode.DONE
        result = _all_pages(cluster, process, body | selection)
    if form == "table":
        print(output.escape_control_characters("\n".join(_report(result))))
    else:
        output.show(result, form=form)
    return _EXIT_CODES[result["verdict"]]


def _only_environment(cluster: ClusterClient, process: str) -> str:
    deployments = version_lookup.fetch_process(cluster, process)["deployments"]
    if len(deployments) != 1:
        raise Failure(
            f"{process} is active in {len(deployments)} environments",
            hint="pass --environment with the one whose executions to replay",
            code=ExitCode.WRONG_USAGE,
        )
    return deployments[0]["environment"]


def _all_pages(cluster: ClusterClient, process: str, body: Mapping[str, Any]) -> "ReplayPage":
    examples: list[ReplayExample] = []
    try:
        while True:
            call = routes.REPLAY.request(f"replay {process}", process, body=body)
            page = cluster.request(call).value
            examples += page["examples"]
            if not page["next"]:
                return {**page, "examples": examples}
            body, counts = {**body, "cursor": page["next"]}, page["counts"]
            _show_progress(
                f"{page['done']:,} of {page['total']:,}: {counts['different']:,} different, "
                f"{counts['failing']:,} would now fail"
            )
    finally:
        _show_progress("")


def _show_progress(text: str) -> None:
    if sys.stderr.isatty():
        print(f"\r\x1b[K{text}", end="", file=sys.stderr, flush=True)


def _report(result: "ReplayPage") -> Iterator[str]:
    yield result["summary"]
    for outcome, heading in _HEADINGS.items():
        if examples := [one for one in result["examples"] if one["outcome"] == outcome]:
            yield f"\n{heading}:"
            yield from (line for example in examples for line in _example(example))
    if result["skipped"]:
        yield "\nNot replayed:"
    for skipped in result["skipped"]:
        option = " (--allow-reads)" * (skipped["reason"] == "needs_read")
        yield f"  {skipped['count']:,}  {skipped['explanation']}{option}"
    if result["examples"]:
        yield "\nTo keep an example as a test, add --save-test EXECUTION."


def _example(example: "ReplayExample") -> Iterator[str]:
    yield f"  {example['execution']}  {_keys(example['keys'])}".rstrip()
    if error := example["error"]:
        yield f"    {error['step'] or 'input'}: {error['message']}"
    if example["outcome"] != "different":
        return
    for change in example["differences"]:
        own = {k: value for k, value in change["keys"].items() if example["keys"].get(k) != value}
        values = f"{change['before'] or 'nothing'} -> {change['after'] or 'nothing'}"
        place = f"{change['step'] or 'result'}: {change['field']}"
        yield f"    {place}: {values}  {_keys(own)}".rstrip()
    if example["records"] > len(example["differences"]):
        yield f"    {example['records']:,} records differ in all"


def _keys(keys: Mapping[str, str]) -> str:
    return " ".join(f"{name}={value}" for name, value in keys.items())


def _save_test(cluster: ClusterClient, process: str, body: Mapping[str, Any], folder: Path) -> None:
    call = routes.REPLAY_TEST_CASE.request(f"make a test case for {process}", process, body=body)
    case = cluster.request(call).value
    path = folder / "tests" / f"{process}-{body['execution']}.yaml"
    try:
        path.parent.mkdir(exist_ok=True)
        with path.open("x", encoding="utf-8", newline="\n") as file:
            file.write(case["text"])
    except OSError as error:
        raise Failure(f"cannot write {path}", why=error.strerror or str(error)) from None
    output.print_status(f"saved {path}; it holds real data, so review it before you commit it")
    if case["assumed"]:
        output.print_status(f"replace the example answers of: {', '.join(case['assumed'])}")
    if not case["reproduces"]:
        output.print_status("the case does not pass yet; see why with: molecule process test")

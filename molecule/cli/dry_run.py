"""The `molecule process dry-run` command: list, save and compare what a version would send."""

import difflib
from collections.abc import Mapping
from pathlib import Path
from typing import Annotated, Any, Final

import orjson
from cyclopts import Parameter

from molecule.cli import inputs, output, versions
from molecule.cli.calls import Call, Cluster
from molecule.cli.failures import ExitCode, Failure
from molecule.cli.options import SHARED, Shared, given, milliseconds
from molecule.config import Limits
from molecule.definition import yaml_guard
from molecule.definition.findings import Findings
from molecule.model.execution import ExecutionState

_ASKED: Final = "asked"
"""The key under which a saved result stores the request that produced it."""
_COMPARED: Final = ("state", "error", "effects", "documents", "dead_letters", "answer")
_SENT_MAX: Final = 2_000
_LINE_MAX: Final = 100


def dry_run(
    process: Annotated[str, Parameter(help="Name of the process.")],
    *,
    document: Annotated[
        str,
        Parameter(
            name=["--input", "-f"],
            allow_leading_hyphen=True,
            help=(
                "Input documents: a file, `-` for standard input, or one document as inline JSON."
            ),
        ),
    ] = "",
    answers: Annotated[
        Path | None,
        Parameter(
            help=(
                "YAML file with `answers` (mock responses), `signals`, `trigger` and `at`, as in "
                "a test case."
            )
        ),
    ] = None,
    environment: Annotated[
        str,
        Parameter(
            help="Environment to run in. Required if the process is deployed to more than one."
        ),
    ] = "",
    version: Annotated[
        str,
        Parameter(
            help=(
                "Version to run: a hash prefix, or an environment where it is active. "
                "Default: the active version."
            )
        ),
    ] = "",
    save: Annotated[
        Path | None, Parameter(help="Save the result to this file as JSON, for a later --compare.")
    ] = None,
    compare: Annotated[
        Path | None,
        Parameter(
            help=(
                "Show the differences from a result saved with --save. Its input, answers "
                "and time are reused unless you override them."
            )
        ),
    ] = None,
    wait: Annotated[
        str, Parameter(help="Time limit for the run, at most one minute. Default: 30s.")
    ] = "30s",
    shared: Shared = SHARED,
) -> int:
    """Run a process against real systems, listing its writes instead of sending them."""
    before = _kept(compare) if compare is not None else None
    asked = _asked(document, answers, before)
    wait_ms = milliseconds(wait, "--wait")
    with shared.cluster() as cluster:
        if version:
            asked["version"] = versions.named(versions.show(cluster, process), version)
        body = asked | given(environment=environment)
        told = _run(cluster, process, body, wait_ms=wait_ms)
    if save is not None:
        repeated = {name: asked[name] for name in asked if name != "version"}
        _keep(save, {**told, _ASKED: repeated | {"at": told["at_ms"]}})
    if before is not None:
        changes = differences(before, told)
        _show({**told, "differences": changes}, changes or ["no differences"], shared.output)
        return ExitCode.DIFFERENT if changes else ExitCode.DONE
    _show(told, lines(told), shared.output)
    has_ended = told["state"] in (ExecutionState.COMPLETED, ExecutionState.WAITING)
    return ExitCode.DONE if has_ended else ExitCode.FAILED


def _run(
    cluster: Cluster, process: str, body: Mapping[str, Any], *, wait_ms: int
) -> dict[str, Any]:
    call = Call(
        f"dry-run {process}",
        "POST",
        f"{versions.PATH}/{process}/dry-run",
        query={"wait": f"{wait_ms}ms"},
        body=body,
        wait_s=wait_ms / 1_000,
    )
    told: dict[str, Any] = cluster.ask(call).value
    return told


def _show(told: Mapping[str, Any], for_people: list[str], form: output.Form) -> None:
    if form == "table":
        print(output.visible("\n".join(for_people)))
    else:
        output.show(told, form=form)


def lines(told: Mapping[str, Any]) -> list[str]:
    """Format a result for display: its outcome, then each effect with its payload."""
    version = told["version"][: output.VERSION_SHOWN]
    where = f"{told['process']} {version} in {told['environment']}"
    found = [f"{where}: {_ending(told)}; nothing was sent"]
    for one in told["effects"]:
        found.append(f"  {one['step']}  {one['target']}  ({one['effect']})")
        sent = output.json_line(one["sent"])
        found.append(f"    {sent[:_SENT_MAX]}{'...' if len(sent) > _SENT_MAX else ''}")
    found += [f"  document  {output.json_line(value)}" for value in told["documents"]]
    for one in told["dead_letters"]:
        document = output.json_line(one["document"])
        found.append(f"  dead letter at {one['step']}  {one['code']}  {document}")
    found.append(output.count(len(told["effects"]), "effect"))
    if told["assumed"]:
        steps = ", ".join(told["assumed"])
        found.append(f"continued with an assumed response for: {steps} (see --answers)")
    return found


def differences(before: Mapping[str, Any], after: Mapping[str, Any]) -> list[str]:
    """Return the differences between two results as diff lines, grouped by field."""
    found: list[str] = []
    for name in _COMPARED:
        changes = list(
            difflib.unified_diff(_text(before[name]), _text(after[name]), n=3, lineterm="")
        )[2:]
        if changes:
            found += [f"{name}:", *(f"  {line}" for line in changes if line[:2] != "@@")]
    return found


def _text(value: Any) -> list[str]:
    """Serialize a value into lines for diffing, with one line per list item if it is short."""
    found: list[str] = []
    for item in value if isinstance(value, list) else [value]:
        line = orjson.dumps(item, option=orjson.OPT_SORT_KEYS).decode()
        if len(line) > _LINE_MAX:
            option = orjson.OPT_INDENT_2 | orjson.OPT_SORT_KEYS
            found += orjson.dumps(item, option=option).decode().splitlines()
        else:
            found.append(line)
    return found


def _ending(told: Mapping[str, Any]) -> str:
    error = told["error"]
    if error is not None:
        return f"{told['state']} at {error['step'] or 'the end'}: {error['message']}"
    return f"{told['state']} ({told['reason']})" if told["reason"] else str(told["state"])


def _asked(document: str, answers: Path | None, before: Mapping[str, Any] | None) -> dict[str, Any]:
    asked: dict[str, Any] = dict(before[_ASKED]) if before is not None else {}
    if answers is not None:
        asked = {"documents": asked.get("documents", []), **_answers(answers)}
    if document:
        is_file = document == "-" or not document.lstrip().startswith(("{", "[", '"'))
        asked["documents"] = (
            inputs.documents(None, Path(document)) if is_file else inputs.documents(document, None)
        )
    return {"documents": [], **asked}


def _answers(path: Path) -> dict[str, Any]:
    limits = Limits()
    findings = Findings(str(path), bound=limits.findings_max)
    root = yaml_guard.load(inputs.content(path), findings, limits)
    value = root.plain() if root is not None else None
    if not isinstance(value, dict):
        why = (
            "\n".join(str(each) for each in findings.in_order())
            or "the file must contain a YAML mapping"
        )
        raise Failure(f"cannot load {path}", why=why, code=ExitCode.WRONG_USAGE)
    return value


def _kept(path: Path) -> dict[str, Any]:
    value = inputs.value(None, path)
    if not isinstance(value, dict) or not {*_COMPARED, _ASKED} <= set(value):
        raise Failure(
            f"{path} is not a saved dry-run result",
            then="create one with: molecule process dry-run NAME --save FILE",
            code=ExitCode.WRONG_USAGE,
        )
    return value


def _keep(path: Path, told: Mapping[str, Any]) -> None:
    try:
        path.write_bytes(orjson.dumps(told, option=orjson.OPT_INDENT_2) + b"\n")
    except OSError as error:
        raise Failure(f"cannot write {path}", why=error.strerror or str(error)) from None

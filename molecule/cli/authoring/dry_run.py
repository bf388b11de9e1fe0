"""The `molecule process dry-run` command: list, save and compare what a version would send."""

import difflib
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final

import orjson
from cyclopts import Parameter

from molecule.cli.client import input_documents, output, version_lookup
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import (
    SHARED,
    CommonOptions,
    RunEnvironment,
    non_empty,
    parse_duration_ms,
)
from molecule.client import routes
from molecule.config import Limits
from molecule.definition.syntax import safe_yaml
from molecule.definition.syntax.findings import Findings
from molecule.model.codec import lossless_json
from molecule.model.runtime.execution_states import ExecutionState

if TYPE_CHECKING:
    from molecule.model.responses.dry_runs import DryRunShape

_REQUEST_KEY: Final = "asked"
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
    environment: RunEnvironment = "",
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
    shared: CommonOptions = SHARED,
) -> int:
    """Run a process against real systems, listing its writes instead of sending them."""
    before = _load_saved(compare) if compare is not None else None
    request = _build_request(document, answers, before)
    wait_ms = parse_duration_ms(wait, "--wait")
    with shared.cluster() as cluster:
        if version:
            request["version"] = version_lookup.resolve_version(
                version_lookup.fetch_process(cluster, process), version
            )
        body = request | non_empty(environment=environment)
        result = _run(cluster, process, body, wait_ms=wait_ms)
    if save is not None:
        repeated = {name: request[name] for name in request if name != "version"}
        _save(save, {**result, _REQUEST_KEY: repeated | {"at": result["at_ms"]}})
    if before is not None:
        changes = differences(before, result)
        _show({**result, "differences": changes}, changes or ["no differences"], shared.output)
        return ExitCode.DIFFERENT if changes else ExitCode.DONE
    _show(result, format_result(result), shared.output)
    has_ended = result["state"] in (ExecutionState.COMPLETED, ExecutionState.WAITING)
    return ExitCode.DONE if has_ended else ExitCode.FAILED


def _run(
    cluster: ClusterClient, process: str, body: Mapping[str, Any], *, wait_ms: int
) -> "DryRunShape":
    call = routes.DRY_RUN.request(
        f"dry-run {process}",
        process,
        query={"wait": f"{wait_ms}ms"},
        body=body,
        wait_s=wait_ms / 1_000,
    )
    return cluster.request(call).value


def _show(result: Mapping[str, Any], text_lines: list[str], form: output.OutputFormat) -> None:
    if form == "table":
        print(output.escape_control_characters("\n".join(text_lines)))
    else:
        output.show(result, form=form)


def format_result(result: "DryRunShape") -> list[str]:
    """Format a result for display: its outcome, then each effect with its payload."""
    version = result["version"][: output.SHORT_VERSION_LENGTH]
    where = f"{result['process']} {version} in {result['environment']}"
    rendered = [f"{where}: {_format_outcome(result)}; nothing was sent"]
    for entry in result["effects"]:
        rendered.append(f"  {entry['step']}  {entry['target']}  ({entry['effect']})")
        sent = output.json_line(entry["sent"])
        rendered.append(f"    {sent[:_SENT_MAX]}{'...' if len(sent) > _SENT_MAX else ''}")
    rendered += [f"  document  {output.json_line(value)}" for value in result["documents"]]
    for letter in result["dead_letters"]:
        document = output.json_line(letter["document"])
        rendered.append(f"  dead letter at {letter['step']}  {letter['code']}  {document}")
    rendered.append(output.pluralize(len(result["effects"]), "effect"))
    if result["assumed"]:
        steps = ", ".join(result["assumed"])
        rendered.append(f"continued with an assumed response for: {steps} (see --answers)")
    return rendered


def differences(before: Mapping[str, Any], after: Mapping[str, Any]) -> list[str]:
    """Return the differences between two results as diff lines, grouped by field."""
    rendered: list[str] = []
    for name in _COMPARED:
        changes = list(
            difflib.unified_diff(
                _diff_lines(before[name]), _diff_lines(after[name]), n=3, lineterm=""
            )
        )[2:]
        if changes:
            rendered += [f"{name}:", *(f"  {line}" for line in changes if line[:2] != "@@")]
    return rendered


def _diff_lines(value: Any) -> list[str]:
    """Serialize a value into JSON lines for diffing.

    Each list item takes one line, unless it is too long and is indented over several.
    """
    rendered: list[str] = []
    for item in value if isinstance(value, list) else [value]:
        line = lossless_json.dumps(item).decode()
        if len(line) > _LINE_MAX:
            option = orjson.OPT_INDENT_2
            rendered += lossless_json.dumps(item, option=option).decode().splitlines()
        else:
            rendered.append(line)
    return rendered


def _format_outcome(result: "DryRunShape") -> str:
    error = result["error"]
    if error is not None:
        return f"{result['state']} at {error['step'] or 'the end'}: {error['message']}"
    return f"{result['state']} ({result['reason']})" if result["reason"] else result["state"]


def _build_request(
    document: str, answers: Path | None, before: Mapping[str, Any] | None
) -> dict[str, Any]:
    request: dict[str, Any] = dict(before[_REQUEST_KEY]) if before is not None else {}
    if answers is not None:
        request = {"documents": request.get("documents", [{}]), **_load_answers(answers)}
    if document:
        is_file = document == "-" or not document.lstrip().startswith(("{", "[", '"'))
        request["documents"] = (
            input_documents.read_documents(None, Path(document))
            if is_file
            else input_documents.read_documents(document, None)
        )
    return {"documents": [{}], **request}


def _load_answers(path: Path) -> dict[str, Any]:
    limits = Limits()
    findings = Findings(str(path), limit=limits.findings_max)
    root = safe_yaml.load(input_documents.read_content(path), findings, limits)
    value = root.document_value(keeps_zeros=True) if root is not None else None
    if not isinstance(value, dict):
        why = (
            "\n".join(str(each) for each in findings.in_order())
            or "the file must contain a YAML mapping"
        )
        raise Failure(f"cannot load {path}", why=why, code=ExitCode.WRONG_USAGE)
    return value


def _load_saved(path: Path) -> dict[str, Any]:
    value = input_documents.read_value(None, path)
    if not isinstance(value, dict) or not {*_COMPARED, _REQUEST_KEY} <= set(value):
        raise Failure(
            f"{path} is not a saved dry-run result",
            hint="create one with: molecule process dry-run NAME --save FILE",
            code=ExitCode.WRONG_USAGE,
        )
    return value


def _save(path: Path, result: Mapping[str, Any]) -> None:
    try:
        path.write_bytes(lossless_json.dumps(result, option=orjson.OPT_INDENT_2) + b"\n")
    except OSError as error:
        raise Failure(f"cannot write {path}", why=error.strerror or str(error)) from None

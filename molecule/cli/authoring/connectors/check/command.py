"""Read the repository's files, run the checks and print the report."""

import contextlib
import json
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict
from pathlib import Path, PurePosixPath
from typing import Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli.authoring.connectors.check import facts
from molecule.cli.authoring.connectors.check.facts import Fact
from molecule.cli.authoring.connectors.check.reads import Account
from molecule.cli.authoring.connectors.check.record_check import RecordCheck
from molecule.cli.client import output, repository_files
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions
from molecule.component.conversions import plain_yaml
from molecule.definition.imported import connector_file, file_writer
from molecule.definition.imported.connector_file import ConnectorFile
from molecule.definition.syntax import durations
from molecule.model.errors import InvalidConfig

_FOLDERS: Final = ("connectors", "connections", "environments")
_READS: Final = ("list", "get", "find")


def check(
    name: Annotated[str, Parameter(help="Name of a profile in connectors/.")],
    *,
    environment: Annotated[str, Parameter(help="Environment to read from. Default: dev.")] = "dev",
    connection: Annotated[
        str, Parameter(help="Name of the connection. Default: the name of the profile.")
    ] = "",
    record: Annotated[
        tuple[str, ...], Parameter(help="Check only this record type. Default: all.")
    ] = (),
    set_: Annotated[
        tuple[str, ...],
        Parameter(name="--set", help="Give a parameter, as NAME=VALUE or RECORD.NAME=VALUE."),
    ] = (),
    folder: Annotated[
        Path,
        Parameter(name=["--folder", "-f"], help="Repository folder. Default: the current folder."),
    ] = Path(),
    shared: CommonOptions = SHARED,
) -> None:
    """Read from your account, and report which facts of a profile hold. Never writes.

    Exits with 1 if a fact does not hold, or if an error prevents a check.
    """
    paths = [path for one in _FOLDERS for path in repository_files.files_under(folder, one)]
    files: dict[str, Any] = repository_files.encode(folder, paths)
    path, file = _profile(files, name)
    if unknown := set(record) - file.records.keys():
        hint = f"use one of {', '.join(file.records)}"
        what = f"{name} has no record type {min(unknown)}"
        raise Failure(what, hint=hint, code=ExitCode.WRONG_USAGE)
    given, connection = _parameters(file, set_), connection or name
    files[path] = _without_fields(files[path])
    with shared.cluster() as cluster:
        account = Account(
            lambda call: cluster.request(call).value,
            *(files, environment, name, connection),
            interval_s=_interval_s(files, environment, connection),
        )
        results = list(_run(account, file, record or tuple(file.records), given))
    _report(name, results, shared.output)


def _run(
    account: Account,
    file: ConnectorFile,
    records: Sequence[str],
    given: Mapping[str, Mapping[str, Any]],
) -> Iterator[Fact]:
    signed_in = facts.sign_in(account.test(), account.connection)
    yield signed_in
    # Further attempts with a wrong password could lock the account.
    is_refused = signed_in.result == "does not hold" or signed_in.is_interrupted
    for record in dict.fromkeys(records):
        if is_refused:
            yield Fact(record, "all", "not checked", "the connection's test failed")
        else:
            yield from RecordCheck(account, file, record, given[record]).run()
    if any(one.get("idempotency_key") for one in file.records.values()):
        yield Fact("", "key lifetime", "not checked", "only repeated writes could show it")
    if file.written_operations():
        yield Fact("", "operations", "not checked", "the check runs only record types' steps")
    if file.webhooks:
        yield Fact("", "webhooks", "not checked", "only the application can send them")


def _report(name: str, results: Sequence[Fact], form: output.OutputFormat) -> None:
    rows, counts = list(map(asdict, results)), Counter(one.result for one in results)
    if form == "table":
        rows = [x | {"detail": "; ".join(filter(None, (x["detail"], x["fix"])))} for x in rows]
    output.show({"items": rows}, form=form, columns=("record", "fact", "result", "detail"))
    if wrong := counts["does not hold"]:
        hint = "make the changes that the rows name, then check again"
        raise Failure(f"{name} has {output.pluralize(wrong, 'wrong fact')}", hint=hint)
    if any(one.is_interrupted for one in results):
        hint = "fix the errors in the rows that were not checked, then check again"
        raise Failure(f"the check of {name} is incomplete", hint=hint)
    output.print_status(f"holds: {counts['holds']}, not checked: {counts['not checked']}")


def _profile(files: Mapping[str, Any], name: str) -> tuple[str, ConnectorFile]:
    inside = (path for path in files if path.startswith("connectors/"))
    path = next((one for one in inside if PurePosixPath(one).name == f"{name}.yaml"), None)
    if path is None:
        hint = f"pass the repository with -f, or run: molecule connector add {name}"
        raise Failure(f"there is no connectors/{name}.yaml", hint=hint, code=ExitCode.WRONG_USAGE)
    if not isinstance(files[path], str):
        raise Failure(f"{path} is not valid UTF-8")
    try:
        file = connector_file.read(files[path].encode())
    except InvalidConfig as error:
        why = output.escape_control_characters(error.message)
        raise Failure(f"{path} has an error", why=why) from None
    if not file.is_profile:
        hint = "test its connection with: molecule connection test NAME"
        raise Failure(f"{path} is no profile", hint=hint, code=ExitCode.WRONG_USAGE)
    return path, file


def _parameters(file: ConnectorFile, pairs: Sequence[str]) -> dict[str, dict[str, Any]]:
    """Return the values of `--set` by record type. One for a single type wins."""
    given: dict[str, dict[str, Any]] = {record: {} for record in file.records}
    for pair in sorted(pairs, key=lambda one: "." in one.partition("=")[0]):
        key, _, value = pair.partition("=")
        only, _, name = key.rpartition(".")
        takers = [
            record
            for record in file.records
            for action in _READS
            if (step := file.api.operations.get(f"{record}.{action}"))
            if only in ("", record) and name in step.inputs.keys() - {"record_id", "value", "match"}
        ]
        if not (takers and value):
            what = f"--set {key} is no parameter of a record type, or has no value"
            raise Failure(what, hint="use NAME=VALUE", code=ExitCode.WRONG_USAGE)
        for record in takers:
            given[record][name] = _parsed(key, value)
    return given


def _parsed(key: str, value: str) -> Any:
    try:
        return json.loads(value) if value.startswith(("[", "{")) else value
    except ValueError:
        what = f"--set {key} starts like a list or a map, but is not valid JSON"
        raise Failure(what, code=ExitCode.WRONG_USAGE) from None


def _without_fields(text: str) -> str:
    """Return a profile that declares no fields, whose steps add no nulls to a record."""
    profile = plain_yaml.load(text)
    for holder in (profile, profile.get("overrides") or {}):
        for record in (holder.get("defaults"), *(holder.get("records") or {}).values()):
            if isinstance(record, dict):
                record.pop("fields", None)
    return file_writer.to_yaml(profile)


def _interval_s(files: Mapping[str, Any], environment: str, connection: str) -> float:
    """Return the time per request of the connection's `rate`. The cluster reports invalid files."""
    intervals = [0.0]
    for path, text in files.items():
        with contextlib.suppress(InvalidConfig, AttributeError, LookupError, TypeError):
            content = {} if path.startswith("connectors/") else plain_yaml.load(text)
            if content.get("environment") == environment:
                rate = content["connections"][connection]["rate"]
            else:
                rate = content["rate"] if content["connection"] == connection else {}
            per_ms = durations.milliseconds(str(rate.get("per", "1s"))) or 0
            intervals.append(per_ms / 1_000 / max(rate["limit"], 1))
    return max(intervals)

"""The `molecule deadletter redrive` and `discard` commands.

When filters are given instead of an ID, the cluster runs a bulk action that resolves each matching
dead letter once, oldest first.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli import inputs, output
from molecule.cli import many as for_many
from molecule.cli.calls import Call, Cluster
from molecule.cli.deadletter import ALL, PATH, Which, app
from molecule.cli.failures import ExitCode, Failure
from molecule.cli.many import MANY, Many
from molecule.cli.options import SHARED, Shared, confirm, given

_PAGE: Final = "500"
_KIND: Final = ("process", "step", "error_class", "error_code")
_PLANNED: Final = (*_KIND, "letters", "begins_at", "refused")

Letter = Annotated[
    str,
    Parameter(
        help="Dead letter ID. Omit it to act on all open dead letters that match the filters."
    ),
]


@dataclass(frozen=True, slots=True)
class _Asked:
    """The action to apply to each dead letter, and its request body."""

    action: str
    body: Mapping[str, Any]

    def of(self, letter: str) -> Call:
        """Return the idempotent request that resolves one dead letter."""
        path = f"{PATH}/{letter}/{self.action}"
        return Call(f"{self.action} {letter}", "POST", path, body=dict(self.body))


@app.command
def discard(
    dead_letter: Letter = "",
    *,
    reason: Annotated[str, Parameter(help="Reason for discarding, stored with the dead letter.")],
    which: Which = ALL,
    many: Many = MANY,
    shared: Shared = SHARED,
) -> int:
    """Discard one dead letter, or all that match the filters.

    A discarded dead letter can no longer be redriven, and releases its concurrency key. It is
    stored until its retention period ends.
    """
    return _settle(dead_letter, _Asked("discard", {"reason": reason}), which, many, shared)


@app.command
def redrive(
    dead_letter: Letter = "",
    *,
    document: Annotated[
        str | None, Parameter(name="--input", help="Replacement document as JSON.")
    ] = None,
    file: Annotated[
        Path | None,
        Parameter(
            name=["--file", "-f"],
            allow_leading_hyphen=True,
            help=("Read the replacement document from this file, or from standard input with `-`."),
        ),
    ] = None,
    from_: Annotated[
        str,
        Parameter(
            name="--from",
            help="Step to start at, or `/` for the first step. Default: the step that failed.",
        ),
    ] = "",
    version: Annotated[
        str,
        Parameter(help="Content hash of the process version to run. Default: the active version."),
    ] = "",
    repeat: Annotated[
        bool, Parameter(help="Allow `once` effects, which normally never repeat, to happen again.")
    ] = False,
    reason: Annotated[
        str, Parameter(help="Reason for the redrive, stored with the dead letter.")
    ] = "",
    which: Which = ALL,
    many: Many = MANY,
    shared: Shared = SHARED,
) -> int:
    """Reprocess one dead letter, or all that match the filters, as new executions.

    For a single dead letter, --input or --file can supply a corrected document.
    """
    body: dict[str, Any] = given(version=version, reason=reason)
    if from_:
        body["from"] = from_
    if repeat:
        body["repeat"] = True
    if document is not None or file is not None:
        if not dead_letter:
            raise Failure(
                "a replacement document can be used with only one dead letter",
                then="pass a dead letter ID, or omit --input and --file",
                code=ExitCode.WRONG_USAGE,
            )
        body["document"] = inputs.value(document, file)
    return _settle(dead_letter, _Asked("redrive", body), which, many, shared)


def _settle(letter: str, asked: _Asked, which: Which, many: Many, shared: Shared) -> int:
    query, action = which.query(), asked.action
    if bool(letter) == bool(query):
        raise Failure(
            f"{action} needs either one dead letter ID or filter options",
            then=f"see: molecule deadletter {action} --help",
            code=ExitCode.WRONG_USAGE,
        )
    with shared.cluster() as cluster:
        if letter and not many.plan:
            confirm(f"{action.capitalize()} {letter}?", is_sure=many.yes or action == "redrive")
            answer = cluster.ask(asked.of(letter))
            output.show(answer.value, form=shared.output)
            return ExitCode.DONE
        if many.plan:
            found = [_one(cluster, letter)] if letter else _open(cluster, query)
            output.talk(f"would {action}:")
            kinds = _kinds(cluster, asked, found)
            output.show({"items": kinds}, form=shared.output, columns=_PLANNED)
            return ExitCode.DONE
    reason = str(asked.body.get("reason", ""))
    options = {name: value for name, value in asked.body.items() if name != "reason"}
    return for_many.do(action, query, many, shared, reason=reason, options=options)


def _one(cluster: Cluster, letter: str) -> dict[str, Any]:
    found: dict[str, Any] = cluster.ask(Call(f"show {letter}", "GET", f"{PATH}/{letter}")).value
    return found


def _open(cluster: Cluster, query: Mapping[str, str]) -> list[dict[str, Any]]:
    """Return all matching open dead letters, oldest first to preserve the order per key."""
    found: list[dict[str, Any]] = []
    asked = {**query, "state": "open", "limit": _PAGE, "fresh": "true"}
    while True:
        page = cluster.ask(Call("find dead letters", "GET", PATH, query=asked)).value
        found.extend(page["items"])
        if not page["next"]:
            return found[::-1]
        asked["cursor"] = page["next"]


def _kinds(cluster: Cluster, asked: _Asked, letters: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Count dead letters by process, step and error, with the redrive plan of each oldest one."""
    count: Counter[tuple[str, ...]] = Counter()
    oldest: dict[tuple[str, ...], str] = {}
    for one in letters:
        kind = tuple(one[name] for name in _KIND)
        count[kind] += 1
        oldest.setdefault(kind, one["id"])
    found = []
    for kind, number in count.most_common():
        told = {**dict(zip(_KIND, kind, strict=True)), "letters": number}
        if asked.action == "redrive":
            call = _Asked(asked.action, {**asked.body, "plan": True}).of(oldest[kind])
            told |= cluster.ask(call).value["plan"]
        found.append(told)
    return found

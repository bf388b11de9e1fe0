"""The `molecule trace` command: show what happened to the records with a business key."""

from collections.abc import Iterator
from typing import TYPE_CHECKING, Annotated, Final

from cyclopts import Parameter

from molecule.cli.client import output
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions
from molecule.client import routes

if TYPE_CHECKING:
    from molecule.model.responses.data_movement.records import RecordJourney, RecordTrace

_COLUMNS: Final = ("at_ms", "event", "process", "step", "detail")


def trace(
    key: Annotated[str, Parameter(help="A business key as NAME=VALUE, such as `order=4711`.")],
    *,
    environment: Annotated[str, Parameter(help="Only this environment.")] = "",
    process: Annotated[str, Parameter(help="Only records of this process.")] = "",
    limit: Annotated[int, Parameter(help="Records to show from each cluster, at most 200.")] = 20,
    local: Annotated[bool, Parameter(help="On a hub, do not send the key to the sites.")] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Show the origin, the steps and the outcome of each record with a business key."""
    name, _, value = key.partition("=")
    if not name or not value:
        raise Failure(
            f"{key} is not in the form NAME=VALUE",
            hint="use a name from `options.track`, as in: molecule trace order=4711",
            code=ExitCode.WRONG_USAGE,
        )
    filters = {"environment": environment, "process": process, "sites": "false" if local else ""}
    query = {f"track.{name}": value, "limit": str(limit)}
    query |= {field: text for field, text in filters.items() if text}
    result = shared.request(routes.TRACE_RECORDS.request(f"trace {name}", query=query))
    if shared.output == "table":
        for journey in result["items"]:
            _print_journey(key, journey, shared.site or "")
    else:
        output.show(result, form=shared.output)
    for each in result["sites_not_searched"]:
        subject = "the sites were" if each["site"] == "*" else f"site {each['site']} was"
        output.print_status(f"{subject} not searched: {each['reason']}")
    if result["truncated"]:
        output.print_status("more records may have this key; raise --limit or pass --process")
    if not result["items"]:
        raise _no_match(name, value, result)


def _no_match(name: str, value: str, result: "RecordTrace") -> Failure:
    tracked = result["tracked_keys"]
    if name in tracked or result["sites_not_searched"]:
        return Failure(
            f"no record with {name}={value} was found",
            hint="the value must match exactly, and a record is kept only as long as the history "
            "of its execution",
        )
    others = f"use one of the tracked keys ({', '.join(tracked)}), or " if tracked else ""
    return Failure(
        f"no record was found, and no searched process is known to track a key named {name}",
        hint=f"{others}add `{name}` to `options.track` and apply the process",
    )


def _print_journey(key: str, journey: "RecordJourney", site: str) -> None:
    site = journey.get("site", site)
    place = f"{journey['process']} in {journey['environment']}" + (f" at {site}" if site else "")
    execution = journey["execution"] and f"execution {journey['execution']}"
    _print(f"{key}: {journey['outcome']} ({_joined(place, execution)})")
    output.print_table(list(_rows(journey)), _COLUMNS)
    option = f" --site {site}" if site else ""
    for letter in (letter for event in journey["events"] for letter in event["dead_letters"]):
        redrive = f" as {letter['redriven_as']}" if letter["redriven_as"] else ""
        _print(f"  dead letter {letter['id']} ({letter['state']}{redrive}): {letter['error']}")
        if letter["state"] == "open":
            _print(f"  see: molecule deadletter show {letter['id']}{option}")
    for note in journey["notes"]:
        _print(f"  {note}")
    print()


def _rows(journey: "RecordJourney") -> Iterator[dict[str, object]]:
    origin = journey["origin"]
    position = (
        f"line {origin['line']}" if origin["line"] else origin["row"] and f"row {origin['row']}"
    )
    yield {
        **origin,
        "event": "read" if origin["step"] else "received",
        "process": journey["process"],
        "detail": _joined(origin["system"], origin["name"], position),
    }
    for event in journey["events"]:
        pieces = event["count"] > 1 and f"{event['count']:,} documents"
        other = (
            event["execution"] not in ("", journey["execution"])
            and f"execution {event['execution']}"
        )
        detail = _joined(event["system"], event["name"], event["error_code"], pieces, other)
        yield {**event, "event": event["kind"], "detail": detail}


def _joined(*parts: object) -> str:
    return ", ".join(str(part) for part in parts if part)


def _print(line: str) -> None:
    print(output.escape_control_characters(line))

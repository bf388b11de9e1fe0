"""Translate Start and Connector shapes."""

from dataclasses import replace
from typing import Final
from xml.etree.ElementTree import Element

from molecule.boomi.connectors import (
    databases,
    families,
    listeners,
    schedules,
    trading_partners,
    usage,
)
from molecule.boomi.connectors.call import Call, ignore
from molecule.boomi.export_reader import Component
from molecule.boomi.translation import Items, PathState, Step, UntranslatableError
from molecule.boomi.values import Values

HAS_NO_INPUT: Final = "$ = null or ($ = {} and $count($keys($)) = 0)"


def start(options: Element, values: Values, process: Component) -> tuple[Step, Items, PathState]:
    """Return the trigger of a Start shape, its steps and the state after them."""
    translation = values.translation
    state = replace(values.state, is_single=options.tag != "passthroughaction")
    trigger = None
    items: Items = []
    if options.get("connectorType") == "wss":
        ignore(options, "actionType")
        result = listeners.start(options, values, process)
        trigger, items = result.trigger, result.items
        state = replace(state, parsed=result.parsed, is_single=result.keeps_count)
    elif options.tag not in {"noaction", "passthroughaction"}:
        try:
            trigger, items, state = _call(options, replace(values, state=state), is_start=True)
        except UntranslatableError as error:
            items, state = [error], state.with_unknown_documents()
    trigger = trigger or _schedule(values, process)
    if options.tag == "noaction" and usage.content_readers(process, options):
        empty: Step = {"type": "message", "value": ""}
        if trigger["type"] == "manual" and process.id not in translation.called:
            # Boomi cannot pass input to this process, so keeping it changes no result.
            empty["when"] = HAS_NO_INPUT
            values.review(
                "Boomi starts with an empty document, so a request may ignore submitted input",
                "submit no input to get Boomi's result",
            )
        items = [empty]
    if trigger["type"] != "manual":
        translation.triggers[translation.names[process.id]] = False
    return trigger, items, state


def action(options: Element, values: Values) -> tuple[Items, PathState]:
    """Return the steps of a Connector shape and the state after them."""
    trigger, items, state = _call(options, values, is_start=False)
    if trigger is not None:
        raise UntranslatableError("only a Start shape can listen", "repair the process in Boomi")
    return items, state


def before_return(values: Values, process: Component) -> Items:
    """Return the steps that precede a Return Documents shape."""
    return listeners.response(values, process)


def _schedule(values: Values, process: Component) -> Step:
    try:
        trigger = schedules.trigger(values, process)
    except UntranslatableError as error:
        values.review(f"no schedule is imported, because {error.reason}", error.suggestion)
        return {"type": "manual"}
    if trigger is None:
        values.review("the export has no schedule for the process", "add a `schedule` trigger")
        return {"type": "manual"}
    values.review(
        "the schedule is off, and in UTC",
        "set `zone` to the runtime's time zone, and enable it in the environment's `triggers`",
    )
    return trigger


def _call(
    options: Element, values: Values, *, is_start: bool
) -> tuple[Step | None, Items, PathState]:
    title = f"{options.get('connectorType', options.tag)} {options.get('actionType', '')}".strip()
    ignore(options, "parameter-profile")
    if options.tag == "tradingpartneraction":
        result = trading_partners.translate(options, values, is_start=is_start)
        return result.trigger, result.items, replace(values.state, parsed=True, is_single=False)
    try:
        connection = values.translation.require(options.get("connectionId"), "connection")
        if databases.handles(connection.subtype):
            return None, *databases.action(options, values)
        call = Call(options, values, is_start=is_start)
        result = families.operation(call)
    except UntranslatableError as error:
        raise type(error)(f"{title}: {error.reason}", error.suggestion, error.source) from None
    state = replace(
        values.state.with_unknown_documents(),
        parsed=result.parsed,
        is_single=values.state.is_single and result.keeps_count,
        properties=values.state.properties | call.provided,
    )
    return result.trigger, result.items, state

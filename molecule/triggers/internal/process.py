"""The `process` trigger: start an execution whenever one of another process finishes.

The log entry that finishes an execution also adds a completion event to a dedicated queue.
`ItemTrigger` consumes that queue.
"""

from collections.abc import Mapping
from typing import Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.clients.queue_clients import EndSubscription, QueuedItem
from molecule.component.config import Config
from molecule.component.data_flow import DataFlow, Extent
from molecule.component.registry import trigger
from molecule.component.spec import Example, Field, Spec
from molecule.component.triggering import TriggerContext
from molecule.model import instants
from molecule.model.errors import InvalidConfig
from molecule.model.naming import queue_names
from molecule.model.runtime.execution_states import TERMINAL
from molecule.triggers.internal.queue_consumer import EVERY, ItemTrigger

_STATES: Final = {state.value.lower(): state.value for state in sorted(TERMINAL)}


@trigger(
    "process",
    Spec(
        title="After another process",
        icon="workflow",
        search_terms=("finished", "chain"),
        summary="Start an execution whenever an execution of another process finishes.",
        fields={
            "process": Field.text(
                "Process to observe, in the same environment. Its volatile executions start "
                "nothing."
            ),
            "on": Field.texts(
                "Final states of the observed executions that start this process: "
                "`completed`, `failed`, `cancelled`. Default: all.",
                required=False,
            ),
            "every": EVERY,
        },
        runs_always=True,
        errors=(
            "A completion event that this process cannot accept, such as one without a "
            "value for `concurrency.by`, is set aside in a queue. After a chain of 16 "
            "executions that started one another, or with 50000 events queued, the event "
            "is dropped and the finished execution's timeline shows `not_heard`."
        ),
        across_failover=(
            "The next node continues with the queued completion events; no event starts two "
            "executions."
        ),
        example=Example(config="{type: process, process: take-order, on: [failed]}"),
    ),
)
class Process(ItemTrigger, CoreCapabilities, standard=True):
    """Consumes the completion events of another process. Each event becomes a document."""

    consumes_input = True
    data_flow = DataFlow(Extent.WHOLE, is_list=True)
    polls_cluster_queue = True

    def __init__(self, config: Config) -> None:
        super().__init__(config.duration_ms("every"))
        states = config.texts("on") or tuple(_STATES)
        if unknown := sorted(set(states) - set(_STATES)):
            raise InvalidConfig(f"on: {unknown[0]} is not one of {', '.join(_STATES)}")
        self.hearing = EndSubscription(
            config.text("process"), tuple(_STATES[state] for state in states)
        )

    def queue(self, context: TriggerContext) -> str:
        """Return the name of this process's queue of completion events."""
        return queue_names.completion_queue(context.process)

    def value(self, item: QueuedItem) -> Any:
        """Return the completion event with its timestamps formatted as ISO 8601."""
        event = dict(item.value)
        accepted_ms, ended_ms = event.pop("accepted_at_ms"), event.pop("ended_at_ms")
        return {
            **event,
            "accepted": instants.format_utc(accepted_ms),
            "ended": instants.format_utc(ended_ms),
        }

    def facts(self, item: QueuedItem) -> Mapping[str, Any]:
        """Return the completion event as the value of `$trigger`.

        The document holds the event too, but steps may change the document.
        """
        return {"name": "process", **self.value(item)}

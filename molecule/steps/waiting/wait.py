"""The `wait` step: wait for a duration or until a time without holding a worker slot."""

from typing import Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Pause, StepContext
from molecule.component.data_flow import PASSES
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import data_error, format_value
from molecule.expression.names import Names
from molecule.model import instants
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig
from molecule.model.types.exact_number import FLOATS

_COMPUTED_MS_MAX: Final = 10**12


@step(
    "wait",
    Spec(
        title="Wait",
        icon="hourglass",
        search_terms=("delay", "sleep", "pause"),
        summary=(
            "Pause documents for a duration or until a given time, then pass them on unchanged."
        ),
        fields={
            "for": Field.duration("How long to wait from the start of the step, such as `30m`."),
            "for_ms": Field.expression(
                "Expression for how long to wait, in milliseconds.", required=False
            ),
            "until": Field.expression(
                "Expression for the time to resume: ISO 8601 with a time zone "
                "(`2026-01-31T12:00:00Z`) or Unix milliseconds. If the time has passed, "
                "the step does not wait.",
                required=False,
            ),
        },
        per="document",
        waits=True,
        example=Example(
            config="{type: wait, until: due}",
            given=({"due": "2026-01-31T12:00:00+01:00"},),
            gives=(("waits", {"until_ms": 1_769_857_200_000}),),
        ),
        across_failover=(
            "The wake-up time is unchanged, because it is measured on the clock that all "
            "nodes share."
        ),
    ),
)
class Wait(CoreCapabilities, standard=True):
    """Computes how long to wait. The engine does the waiting, in the worker if it is short."""

    data_flow = PASSES

    def __init__(self, config: Config) -> None:
        self._for_ms = config.duration_ms("for") if config.has("for") else None
        self._until = config.optional_expression("until")
        self._computed_ms = config.optional_expression("for_ms")
        if (self._for_ms, self._computed_ms, self._until).count(None) != 2:
            raise InvalidConfig("wait needs either for or until, or else for_ms")
        self.waits_until_instant = self._until is not None
        if self._for_ms is None:
            self.due_time = self._due_ms

    def process(self, document: Document, context: StepContext) -> Pause:
        """Pause the document for the configured duration or until the configured time."""
        return self._pause(document, context.names)

    def _due_ms(self, document: Document, names: Names) -> int:
        pause = self._pause(document, names)
        return (pause.until_ms or 0) if pause.for_ms is None else names.now_ms + pause.for_ms

    def _pause(self, document: Document, names: Names) -> Pause:
        if self._computed_ms is not None:
            duration = self._computed_ms.value(document, names)
            if type(duration) not in {int, *FLOATS} or not 0 <= duration <= _COMPUTED_MS_MAX:
                reason = f"{format_value(duration)} is not a number from 0 to {_COMPUTED_MS_MAX}"
                raise data_error(f"for_ms: {reason}", field="for_ms")
            return Pause(for_ms=round(duration))
        if self._until is None:
            return Pause(for_ms=self._for_ms)
        timestamp = self._until.value(document, names)
        until_ms = instants.milliseconds(timestamp)
        if until_ms is None:
            raise data_error(
                f"until: {timestamp!r} is not a timestamp with a time zone", field="until"
            )
        return Pause(until_ms=until_ms)

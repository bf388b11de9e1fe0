"""The `try` step: run a body and catch its errors."""

from typing import Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.data_flow import PASSES
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.model.effect import ErrorClass, names_of_error
from molecule.model.errors import InvalidConfig

_RETRIES_MAX: Final = 10


@step(
    "try",
    Spec(
        title="Try and catch",
        icon="life-buoy",
        search_terms=("error handling", "exception", "bad rows", "on failure"),
        summary="Run `body`, and send failures to the first `catch` that matches the error.",
        fields={
            "each": Field.boolean(
                "Catch failures per document, so that the other documents continue. If "
                "false, one failure sends all documents to `catch`, including those that "
                "already finished `body`. The default is false if a step of `body` needs the whole "
                "list, as a total does.",
                default=True,
            ),
            "retries": Field.integer(
                "Number of times to run `body` again before a `catch` gets the error. A document "
                "that has reached a `once` step is not retried.",
                default=0,
                maximum=_RETRIES_MAX,
            ),
            "delay": Field.duration(
                "Delay before the first retry. It doubles for each further one.", default="1s"
            ),
        },
        paths=("body", "finally"),
        required_paths=("body",),
        catch_path="catch",
        per="block",
        example=Example(
            config="""
                type: try
                body: [{id: check, type: raise, code: NO_STOCK}]
                catch: [{errors: [NO_STOCK], steps: [{id: note, type: log, message: none left}]}]
            """,
        ),
    ),
)
class Try(CoreCapabilities, standard=True):
    """Selects the `catch` for an error. The engine runs it, and runs `finally` in either case."""

    data_flow = PASSES
    is_quick = True
    keeps_values = True

    def __init__(self, config: Config) -> None:
        self.each = config.boolean("each")
        self.takes_unread = False
        """Whether the reader before this step passes it the rows that it has rejected."""
        self._catches = config.catches
        if not self._catches and not config.has_path("finally"):
            raise InvalidConfig("try needs catch or finally")
        self.retries = config.integer("retries")
        self._delay_ms = config.duration_ms("delay")
        if self.retries and not self._catches:
            raise InvalidConfig(
                "retries: only errors that a catch matches are retried; add a catch, with a "
                "`raise` step if the last error should fail the try"
            )

    def delay_ms(self, failed_runs: int) -> int:
        """Return the delay that follows the given number of failed runs of the body."""
        return self._delay_ms << (failed_runs - 1)

    def catch_for(self, error_class: ErrorClass, error_code: str) -> str | None:
        """Return the path that catches this error, such as `catch.0`, or None if none does."""
        for index, errors in enumerate(self._catches):
            if not errors or not names_of_error(error_class, error_code).isdisjoint(errors):
                return f"catch.{index}"
        return None

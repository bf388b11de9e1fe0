"""The `repeat` step: run the same steps until a condition is true."""

from typing import Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.data_flow import PASSES
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.model.errors import InvalidConfig

_ITERATIONS_MAX: Final = 100_000
_DELAY_MS_MIN: Final = 100
"""Minimum delay between iterations. Each iteration writes a checkpoint to the Raft log."""
_DOUBLINGS_MAX: Final = 30


@step(
    "repeat",
    Spec(
        title="Repeat until",
        icon="repeat",
        search_terms=("loop", "while", "poll"),
        summary="Run `steps` repeatedly until their output satisfies `until`.",
        fields={
            "until": Field.expression(
                "Condition that ends the loop when it is true for every output "
                "document of an iteration. An iteration without output never "
                "ends the loop. Required unless `input` is `previous`.",
                of_answer=True,
                required=False,
            ),
            "input": Field.choice(
                "Input of each later iteration: the `original` documents, or the output of the "
                "`previous` one. With `previous`, each document leaves the loop once it satisfies "
                "`until`, and the loop ends when none is left. The documents then lose their "
                "`$parent`.",
                ("original", "previous"),
                default="original",
            ),
            "max": Field.integer(
                "Maximum number of iterations, after which the step fails with "
                "`repeat_max` (class `limit`).",
                minimum=1,
                maximum=_ITERATIONS_MAX,
            ),
            "delay": Field.duration(
                "Delay between iterations, at least 100ms. With `input: previous`, it may be 0s.",
                default="5s",
            ),
            "cap": Field.duration(
                "Maximum delay between iterations. If set, `delay` doubles after each "
                "iteration up to this value."
            ),
        },
        paths=("steps",),
        required_paths=("steps",),
        per="block:rounds",
        waits=True,
        has_timeout=True,
        errors=(
            "`limit`: `until` is still not satisfied after `max` iterations (`repeat_max`) "
            "or within `timeout` (`repeat_timeout`). Also any error of the nested steps."
        ),
        example=Example(
            config="""
                type: repeat
                until: status = "done"
                max: 100
                delay: 10s
                timeout: 15m
                steps: [{id: look, type: map, to: {status: "'done'"}}]
            """,
        ),
        across_failover=(
            "The loop resumes in the current iteration; a pending delay ends at its original time."
        ),
    ),
)
class Repeat(CoreCapabilities, standard=True):
    """Holds the settings of a `repeat`. The engine counts iterations and waits between them."""

    data_flow = PASSES

    def __init__(self, config: Config) -> None:
        self.until = config.optional_expression("until")
        self.feeds_back = config.text("input") == "previous"
        if self.until is None and not self.feeds_back:
            raise InvalidConfig("until is missing: add the condition that ends the loop")
        self.max = config.integer("max")
        self._delay_ms = config.duration_ms("delay")
        self._cap_ms = config.duration_ms("cap") if config.has("cap") else self._delay_ms
        if self._delay_ms < _DELAY_MS_MIN and not self.feeds_back:
            raise InvalidConfig(f"delay: must be at least {_DELAY_MS_MIN}ms")
        if self._cap_ms < self._delay_ms:
            raise InvalidConfig("cap: must not be less than delay")

    def delay_ms(self, rounds: int) -> int:
        """Return the delay that follows the given number of completed iterations."""
        return min(self._delay_ms << min(rounds - 1, _DOUBLINGS_MAX), self._cap_ms)

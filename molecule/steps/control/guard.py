"""The `guard` step: apply shared limits to the requests of the steps inside it."""

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.data_flow import PASSES
from molecule.component.registry import step
from molecule.component.spec import Example, Field, FieldKind, Spec
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig
from molecule.model.settings.connection_gate_policy import AT_ONCE_MAX


@step(
    "guard",
    Spec(
        title="Limit requests",
        icon="shield",
        search_terms=("throttle", "rate limit", "circuit breaker"),
        summary=(
            "Apply a rate limit, concurrency limit or circuit breaker to the requests made "
            "in `body`."
        ),
        fields={
            "name": Field.text(
                "Name of the guard. Guards with the same name share their limits across "
                "the environment."
            ),
            "rate": Field.any(
                "Rate limit, such as `{limit: 50, per: 1s, burst: 10}`: at most `limit` "
                "requests in any `per` interval."
            ),
            "breaker": Field.any(
                "Circuit breaker, such as `{failures: 5, within: 30s, open: 1m}`. After "
                "`failures` failures in the `within` period, the breaker blocks requests "
                "for the `open` time, then sends one probe request."
            ),
            "concurrency": Field(
                FieldKind.INTEGER,
                "Maximum number of concurrent requests. Further requests wait in order.",
                required=False,
                minimum=1,
                maximum=AT_ONCE_MAX,
            ),
        },
        paths=("body",),
        required_paths=("body",),
        per="block",
        guards=True,
        example=Example(
            config="""
                type: guard
                name: partner
                rate: {limit: 5, per: 1s}
                body: [{id: note, type: log, message: one of five}]
            """,
        ),
    ),
)
class Guard(CoreCapabilities, standard=True):
    """Limits the requests of its body with the same gate that connections use."""

    data_flow = PASSES
    keeps_values = True

    def __init__(self, config: Config) -> None:
        if not any(config.has(name) for name in ("rate", "breaker", "concurrency")):
            raise InvalidConfig("guard needs at least one of rate, breaker and concurrency")

    def catch_for(self, _error_class: ErrorClass, _error_code: str) -> str | None:
        """Return None, because a guard lets all errors of its body propagate."""
        return None

"""A no-op connector, installed as an extension of the cluster being measured.

A real target would add its own cost to the results. `bench.touch` acts as a keyed write and
`bench.look` as a read, so earlier writes must be committed before `bench.look` is sent.
"""

from collections.abc import Callable

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import connector, operation
from molecule.component.spec import ConnectorSpec, Example, Spec
from molecule.model.document import Document
from molecule.model.effect import Effect

_CONNECTOR = ConnectorSpec(
    summary="A connector that does nothing.", fields={}, example=Example(config="{}")
)
_TOUCH = Spec(summary="An idempotent effect.", fields={}, effect=None, connection=True)


@connector("bench", _CONNECTOR)
class Bench:
    """A client that does nothing."""

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        pass

    async def open(self) -> None:
        """Do nothing."""

    async def close(self) -> None:
        """Do nothing."""

    async def test(self) -> str:
        """Report success."""
        return "there"


class _Nothing:
    """Base class of both operations: an empty request that succeeds immediately."""

    effect = Effect.IDEMPOTENT
    default_output = "keep"

    def __init__(self, config: Config) -> None:
        pass

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Return the same request for every document."""
        return Request("nothing", None)

    async def perform(self, client: Bench, request: Request, call: CallContext) -> Reply:
        """Return an empty reply."""
        call.before_send()
        return Reply()


@operation("bench.touch", _TOUCH)
class Touch(_Nothing):
    """An operation with the effect of a keyed write."""


@operation(
    "bench.look",
    Spec(summary="A pure request.", fields={}, effect=None, connection=True, reads_outside=True),
)
class Look(_Nothing):
    """An operation with the effect of a read."""

    effect = Effect.PURE

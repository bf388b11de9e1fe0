"""Let a step send the requests of a sync side."""

from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Any, cast

from molecule.component.config import Config
from molecule.component.contract import CallContext
from molecule.component.sync.sides import SideFields, SyncSide
from molecule.expression.names import Names
from molecule.model.naming.ids import EffectKey


class StepCall:
    """Takes the place of a sync's run for one call of a step, and sends each request once."""

    fields = SideFields(frozenset(), frozenset(), (), frozenset())

    def __init__(self, config: Config, names: Names, client: Any = None, call: Any = None) -> None:
        self.config, self.names, self._client, self._call = config, names, client, call
        self._has_written = False

    @property
    def as_side(self) -> SyncSide:
        """The call, as the requests of a side take it."""
        return cast("SyncSide", self)

    @property
    def unrecorded(self) -> SyncSide | None:
        """The side for requests that are no part of a test case. An offline run has none."""
        client = getattr(self._client, "unrecorded", self._client)
        return client and StepCall(self.config, self.names, client, self._call).as_side

    async def send[T](
        self, perform: Callable[[Any, CallContext], Awaitable[T]], *, is_write: bool = False
    ) -> T:
        """Perform one request."""
        call = self._call
        if self._has_written:  # An application may repeat its response to a key that it has seen.
            suffix = "second" if is_write else "after"
            call = replace(call, effect_key=EffectKey(f"{call.effect_key}.{suffix}"))
        self._has_written |= is_write
        return await perform(self._client, call)

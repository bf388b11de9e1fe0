"""Update a record in two requests if the application changes some fields at another address."""

from collections.abc import Sequence
from typing import override

from molecule.component.config import Config
from molecule.component.sync.sides import (
    PartlyWritten,
    SyncRecord,
    SyncSide,
    SyncWrite,
    WriteResult,
    Written,
)
from molecule.component.sync.values import same
from molecule.connectors.http.sync.endpoint import Endpoint
from molecule.connectors.http.sync.records import value_at
from molecule.connectors.http.sync.writing import WriteEndpoint
from molecule.model.errors import InvalidConfig, StepError


class SplitUpdate(WriteEndpoint):
    """An `update` that sends the fields of `field_update` with that request."""

    def __init__(self, side: Config, name: str, get: Endpoint | None) -> None:
        super().__init__(side, name, get)
        if self.batch or self.replaces or side.has("locked_by") or side.has("version"):
            raise InvalidConfig(
                "field_update: needs an `update` that sends only the changes of one record, "
                "without `locked_by` or `version`"
            )
        request = side.anything("field_update")
        self._names, self.needs_record = request.texts("fields"), True
        self._second = WriteEndpoint(side.with_value("update", request), "update", get)

    @override
    async def write(self, side: SyncSide, writes: Sequence[SyncWrite]) -> list[WriteResult]:
        (write,) = writes
        current = write.current or SyncRecord("", {})
        others = {name: one for name, one in write.values.items() if name not in self._names}
        own = {
            name: one
            for name, one in write.values.items()
            if name in self._names and not same(one, value_at(current.values, name))
        }
        first: WriteResult = Written(current.id)
        if others:
            (first,) = await super().write(side, [write._replace(values=others)])
        if not (own and isinstance(first, SyncRecord | Written)):
            return [first]
        endpoint = self._second.with_inputs(self.inputs)
        (second,) = await endpoint.write(side, [write._replace(values=own)])
        if isinstance(second, SyncRecord | Written):
            return [Written(current.id)]
        return [
            PartlyWritten(current.id, second)
            if others and isinstance(second, StepError)
            else second
        ]

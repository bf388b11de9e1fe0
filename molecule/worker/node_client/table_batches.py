"""Send many reads or writes of key table rows in few `UseTable` commands.

The cluster answers a prefix of each command's rows, and the next command starts with the rest.
"""

import json
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

from molecule.component.contract import KeyAnswer, RowsWritten, TableChange
from molecule.model.codec import shared_values
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey
from molecule.wire.v1 import commands_pb2 as c

_ROWS_MAX: Final = 1_000
_BYTES_MAX: Final = 256 * 1024


class TableBatches:
    """Divides batches into commands, and sends them one after another with `apply`."""

    def __init__(
        self, apply: Callable[[c.Command, EffectKey], Awaitable[KeyAnswer]], rules: int
    ) -> None:
        self._apply, self._rules = apply, rules
        self._rows_max = _ROWS_MAX

    async def read(self, reads: Sequence[TableChange]) -> list[KeyAnswer]:
        """Return the result of each read."""
        _require_actions(reads, "read_rows", "get")
        answers: list[KeyAnswer] = []
        while len(answers) < len(reads):
            result = await self._send(reads[len(answers) :], EffectKey(""))
            if result.answer == "rows":
                values = json.loads(result.value)
                tags = json.loads(result.tags) if result.tags else [""] * len(values)
                answers += (
                    KeyAnswer("missing") if value is None else KeyAnswer("done", value, tags=own)
                    for value, own in zip(values, tags, strict=True)
                )
            else:
                answers.append(result)
        return answers

    async def write(
        self, writes: Sequence[TableChange], effect_key: EffectKey | Sequence[EffectKey]
    ) -> RowsWritten:
        """Apply the writes in order, until one fails."""
        _require_actions(writes, "write_rows", "put", "delete")
        own_keys = () if isinstance(effect_key, str) else effect_key
        if not isinstance(effect_key, str) and len(own_keys) != len(writes):
            raise _misuse("write_rows needs one effect key, or one for each write")
        count = 0
        used: list[EffectKey] = []
        while count < len(writes):
            # A repeat reaches the same positions, because the cluster remembers each count.
            key = own_keys[count] if own_keys else EffectKey(f"{effect_key}#rows{count}")
            try:
                result = await self._send(writes[count:], key, own_keys[count + 1 :])
            except StepError as error:
                return RowsWritten(count, error, tuple(used))
            if result.answer != "done":
                failed = writes[count]
                failure = StepError(
                    f"{failed.action} {failed.key} of {failed.table}: {result.value}",
                    error_class=ErrorClass.DATA,
                    error_code=f"table_{result.answer}",
                )
                return RowsWritten(count, failure, (*used, key))
            end = count + int(result.value or 1)
            used += own_keys[count:end] or [key]
            count = end
        return RowsWritten(count, None, tuple(used))

    async def _send(
        self, changes: Sequence[TableChange], key: EffectKey, more_keys: Sequence[EffectKey] = ()
    ) -> KeyAnswer:
        body = c.UseTable(change=change_to_wire(changes[0], self._rules))
        size_bytes = body.ByteSize()
        for change in (change_to_wire(one, self._rules) for one in changes[1 : self._rows_max]):
            size_bytes += change.ByteSize()
            if size_bytes > _BYTES_MAX:
                break
            body.more.append(change)
        body.more_keys.extend(more_keys[: len(body.more)])
        try:
            return await self._apply(c.Command(use_table=body), key)
        except StepError as error:
            if error.error_code != "entry_bytes_max" or not body.more:
                raise
        self._rows_max = (len(body.more) + 1) // 2
        return await self._send(changes, key, more_keys)


def change_to_wire(change: TableChange, rules: int) -> c.TableChange:
    """Convert a table change to its protobuf message, for a cluster with this rules version."""
    return c.TableChange(
        table=change.table,
        key=change.key,
        action=change.action,
        by=change.by,
        value=shared_values.for_rules(change.value, rules),
        tags=shared_values.tags_in(change.value),
        unique=dict(change.unique),
        condition=change.condition,
        expected=shared_values.for_rules(change.expected, rules),
    )


def _require_actions(changes: Sequence[TableChange], method: str, *actions: str) -> None:
    for change in changes:
        if change.action not in actions:
            raise _misuse(f"{method} takes only {' and '.join(actions)}, not {change.action!r}")


def _misuse(message: str) -> StepError:
    return StepError(message, error_class=ErrorClass.PERMANENT, error_code="invalid")

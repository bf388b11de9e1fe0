"""The `redis` trigger: start an execution for each entry in a Redis stream.

Redis tracks the pending (delivered but unacknowledged) entries of a consumer group. All nodes use
the same consumer name, so a successor first receives its predecessor's pending entries.

Invariant: an entry is acknowledged only after it is an execution or a dead letter, and entries are
submitted in stream order.
"""

import asyncio
from collections.abc import Sequence
from typing import Any, Final

import orjson

from molecule import sdk
from molecule.connectors.redis.connector import PooledReader, Reader, Redis
from molecule.sdk.messaging import binary_facts

_CONSUMER: Final = "molecule"
_BATCH_SIZE: Final = 100
_WAIT_S: Final = 2
_POLL_S: Final = 0.5
_RESPONSE_TIMEOUT_S: Final = 12.0
"""Timeout of a read, which itself may block for `_WAIT_S`."""
_QUICK_S: Final = 4.0
"""If a read is faster than this, a batch of twice the size would still arrive in time."""
_ABANDONED_MS: Final = 60_000
"""Idle time after which a pending entry of another consumer in the group is claimed."""
_Entry = tuple[bytes, Sequence[bytes] | None]


@sdk.trigger(
    "redis",
    sdk.Spec(
        title="New stream entry",
        search_terms=("consume",),
        summary="Start an execution for each entry in a Redis stream.",
        fields={
            "stream": sdk.Field.text("Key of the stream."),
            "field": sdk.Field.text(
                "Entry field that holds the message. An entry without this field is read "
                "as an object of all its fields.",
                default="content",
            ),
            "group": sdk.GROUP_FIELD,
            "from": sdk.FROM_FIELD,
            "partitioned": sdk.Field.choice(
                "Ordering of executions: `stream` runs all executions from the stream "
                "one at a time. To order by key, use the process's `concurrency.by` "
                "option. Default: the [source order](concurrency.md#source-order).",
                ("none", "stream"),
                required=False,
            ),
            **sdk.MESSAGE_FIELDS,
        },
        connection=True,
        backpressure="poll",
        reads_outside=True,
        errors=sdk.MESSAGE_ERRORS,
        across_failover=sdk.MESSAGE_FAILOVER,
        api_category="brokers",
        example=sdk.Example(config="type: redis\nconnection: orders\nstream: late-flights"),
    ),
)
class RedisStream(sdk.Capabilities, standard=True):
    """Consumes a Redis stream on one node."""

    consumes_input = True

    def __init__(self, config: sdk.Config) -> None:
        self._stream = config.text("stream")
        self._field = config.text("field").encode()
        self._group = config.optional_text("group")
        self._start_id = "0" if config.text("from") == "beginning" else "$"
        partitioned = config.optional_text("partitioned")
        self._source = "" if partitioned else self._stream
        self._ordering_key = self._stream if partitioned == "stream" else ""
        self.overlap_hazard = "runs messages in order" if self._ordering_key else ""
        self._intake = sdk.Intake(config, "redis")
        self._batch_size = _BATCH_SIZE
        """The current batch size. It shrinks after a timeout, in case the response was too
        large.
        """

    def admit(self, document: sdk.Document, names: sdk.Names) -> str:
        """Return the document's idempotency key from the `dedup` expression, or "" if unset."""
        return self._intake.admit(document, names)

    async def run(self, context: sdk.TriggerContext) -> None:
        """Read, submit and acknowledge entries until cancelled."""
        client: Redis = context.client
        group = sdk.group_of(context, self._group)
        async with client.open_reader() as command:
            await self._ensure_group(command, group)
            await self._take_pending(context, command, group)
            is_counted = await self._check_group(context, command, group, is_counted=False)
            while True:
                entries = await self._read_new(command, group)
                if entries and await self._has_pending_before(command, group, entries[0][0]):
                    await self._take_pending(context, command, group)
                    entries = ()
                await self._take(
                    context, command, group, entries or await self._claim_abandoned(command, group)
                )
                is_counted = await self._check_group(context, command, group, is_counted=is_counted)
                await context.wait(0)

    async def _ensure_group(self, command: Reader, group: str) -> None:
        try:
            await command("XGROUP", "CREATE", self._stream, group, self._start_id, "MKSTREAM")
        except Exception as error:
            # BUSYGROUP means that the group already exists.
            if "BUSYGROUP" not in str(error):
                raise

    async def _read_new(self, command: Reader, group: str) -> Sequence[_Entry]:
        """Wait up to `_WAIT_S` for new entries."""
        if not isinstance(command, PooledReader):
            return await self._read(command, group, ">")
        for _ in range(round(_WAIT_S / _POLL_S)):
            if entries := await self._read(command, group, ">"):
                return entries
            await asyncio.sleep(_POLL_S)
        return ()

    async def _read(self, command: Reader, group: str, after_id: str) -> Sequence[_Entry]:
        """Read new entries if `after_id` is `>`, and otherwise the group's pending entries."""
        started_s = _now_s()
        block = () if isinstance(command, PooledReader) else ("BLOCK", _WAIT_S * 1000)
        try:
            response = await command(
                *("XREADGROUP", "GROUP", group, _CONSUMER, "COUNT", self._batch_size),
                *(*block, "STREAMS", self._stream, after_id),
                within_s=_RESPONSE_TIMEOUT_S,
            )
        except TimeoutError:
            # Without a smaller batch, the restarted trigger would time out on the same entries.
            self._batch_size = max(1, self._batch_size // 2)
            raise
        if _now_s() - started_s < _QUICK_S:
            self._batch_size = min(self._intake.fetch_size(_BATCH_SIZE), 2 * self._batch_size)
        return response[0][1] if response else ()

    async def _take_pending(self, context: sdk.TriggerContext, command: Reader, group: str) -> None:
        """Submit all pending entries of the group in stream order."""
        while await self._take(context, command, group, await self._read(command, group, "0")):
            pass

    async def _has_pending_before(self, command: Reader, group: str, id_: bytes) -> bool:
        """Return whether the group has a pending entry before `id_`.

        A frozen or partitioned predecessor may still have had a blocking read open on the server
        when this trigger started.
        """
        first = (await command("XPENDING", self._stream, group))[1]
        return first is not None and _parse_id(first) < _parse_id(id_)

    async def _claim_abandoned(self, command: Reader, group: str) -> Sequence[_Entry]:
        """Claim and return the entries that other consumers have left pending for too long."""
        response = await command(
            *("XAUTOCLAIM", self._stream, group, _CONSUMER, _ABANDONED_MS, "0"),
            *("COUNT", self._batch_size),
        )
        # Before Redis 7, an entry that was deleted from the stream is returned as nil.
        return [entry for entry in response[1] if entry is not None]

    async def _take(
        self, context: sdk.TriggerContext, command: Reader, group: str, entries: Sequence[_Entry]
    ) -> bool:
        """Submit and acknowledge the entries. Returns False if there were none."""
        if entries:
            await self._intake.take(context, [self._message(*entry) for entry in entries])
            await command("XACK", self._stream, group, *(id_ for id_, _ in entries))
        return bool(entries)

    def _message(self, id_: bytes, raw_fields: Sequence[bytes] | None) -> sdk.Message:
        """Convert a Redis stream entry to a `Message`.

        An entry that was deleted before it was read has empty content, which is not valid input.
        """
        pairs = raw_fields or ()
        fields = dict(zip(pairs[::2], pairs[1::2], strict=True))
        content = fields.pop(self._field, None)
        if content is None:
            content = orjson.dumps(_decode_fields(fields)) if fields else b""
            fields = {}
        entry_id = id_.decode()
        at_ms = int(entry_id.partition("-")[0])
        facts = {
            "stream": self._stream,
            "at": sdk.format_utc(at_ms),
            "headers": _decode_fields(fields),
            **binary_facts(fields),
        }
        name = f"{self._stream}/{entry_id}"
        return sdk.Message(
            name, content, facts, self._ordering_key, came_at_ms=at_ms, source=self._source
        )

    async def _check_group(
        self, context: sdk.TriggerContext, command: Reader, group: str, *, is_counted: bool
    ) -> bool:
        """Report the group's lag, and the entries that were trimmed before it read them.

        Returns the next `is_counted`: whether the group's read counter is known to be right. Some
        versions of Redis lose its updates in a restart or failover.
        """
        groups = map(_as_dict, await command("XINFO", "GROUPS", self._stream))
        info = next((each for each in groups if each[b"name"] == group.encode()), {})
        if b"entries-read" not in info:  # Redis 7 added the counters.
            return False
        if info[b"lag"] is not None:
            context.report_lag(info[b"lag"])
        try:
            return await self._check_gap(context, command, info, is_counted=is_counted)
        except Exception as error:
            if "no permissions" not in str(error):
                raise
            if not is_counted:
                context.report_warning(f"trimmed entries cannot be detected: {error}")
            return True

    async def _check_gap(
        self,
        context: sdk.TriggerContext,
        command: Reader,
        info: dict[bytes, Any],
        *,
        is_counted: bool,
    ) -> bool:
        stream = _as_dict(await command("XINFO", "STREAM", self._stream))
        last, read = info[b"last-delivered-id"], info[b"entries-read"]
        is_at_end = _parse_id(last) >= _parse_id(stream[b"last-generated-id"])
        unread = 0 if is_at_end else stream[b"length"]
        if unread and _parse_id(last) >= _parse_id(stream[b"recorded-first-entry-id"]):
            return is_counted
        passed = stream[b"entries-added"] - unread
        if read is not None and read < passed and (is_counted or not is_at_end):
            context.report_gap(
                f"the stream {self._stream} lost up to {passed - read} unread entries "
                f"{'before' if is_at_end else 'after'} {last.decode()}, because it was trimmed",
                passed - read,
            )
        if read != passed:
            await command(
                "XGROUP", "SETID", self._stream, info[b"name"], last, "ENTRIESREAD", passed
            )
        return True


def _as_dict(pairs: Sequence[Any]) -> dict[bytes, Any]:
    return dict(zip(pairs[::2], pairs[1::2], strict=True))


def _now_s() -> float:
    return asyncio.get_running_loop().time()


def _parse_id(id_: bytes) -> tuple[int, int]:
    """Parse an entry id into its two numbers, because ids do not sort as strings."""
    at_ms, _, serial = id_.partition(b"-")
    return int(at_ms), int(serial)


def _decode_fields(fields: dict[bytes, bytes]) -> dict[str, Any]:
    return {
        str(sdk.header_to_json(name)): sdk.header_to_json(value) for name, value in fields.items()
    }

"""Keep a partner's counters and exchanges in key tables, and start its transport.

An update reads its rows together, decides in memory, and sends its conditional writes as one batch.
If a condition fails, the update runs again, and finds the exchanges that it has already stored.

Invariant: a number belongs to the one call whose compare-and-set advanced the counter to it. A
batch that stops before it stores the exchange leaves a gap, never a duplicate.
"""

import asyncio
import hashlib
import json
import time
import uuid
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Any, Final

from molecule.connectors.edi.matching import Verdict
from molecule.connectors.edi.outgoing import Outgoing
from molecule.connectors.edi.partner import CONTROL_NUMBER_MAX, Partner
from molecule.connectors.edi.row_buffer import RowBuffer, RowName
from molecule.sdk import CallContext, Document, DocumentId, EffectKey, ErrorClass, StepError
from molecule.sdk.edi import EXCHANGES_TABLE, Exchange

_COUNTERS_TABLE: Final = "edi_counters"
_TRIES_MAX: Final = 100
_TEXT_LENGTH_MAX: Final = 240
_EFFECTS_MAX: Final = 100
"""The cluster keeps the result of each effect until a checkpoint, and limits their number."""
_WRITES_MAX: Final = 1_000
_SPARE_NUMBERS: Final = 8
"""An allowance for the numbers that other workers take between two updates."""
_DIRECTIONS: Final = ("sent", "received")


def fingerprint(*parts: object) -> str:
    """Return a short, stable digest of JSON values."""
    return hashlib.sha256(json.dumps(parts, sort_keys=True).encode()).hexdigest()[:24]


class Ledger:
    """The view of one call on a partner's rows. `effects` belongs in the call's reply."""

    def __init__(
        self, partner: Partner, call: CallContext, effects: Iterable[EffectKey] = ()
    ) -> None:
        if call.cluster is None:
            raise StepError(
                "edi steps keep control numbers in the cluster, so they run only in a deployed "
                "process; mock this step to try a draft",
                error_class=ErrorClass.PERMANENT,
            )
        self.partner, self._cluster = partner, call.cluster
        self._scope = f"{partner.standard}/{partner.local}/{partner.remote}"
        self.effects = list(effects)
        self._rows = RowBuffer(self._cluster)
        self._outgoing: list[tuple[Outgoing, Exchange]] = []
        self._contents: dict[Exchange, bytes] = {}

    @property
    def capacity(self) -> int:
        """The most exchanges of one direction in an update. A repeat must find them all."""
        return min(_EFFECTS_MAX, self.partner.history)

    @property
    def is_full(self) -> bool:
        """Whether the current update should end."""
        return len(self._rows.writes) >= _WRITES_MAX or len(self._outgoing) >= self.capacity

    async def update[Result](
        self, decide: Callable[[int], Awaitable[Result]]
    ) -> tuple[Result, list[dict[str, Any]]]:
        """Run `decide`, given the number of conflicts so far, until all its writes are applied.

        Return its result, and an argument for `deliver` for each interchange that it prepared.
        """
        async with self.partner.counter_lock:
            for conflicts in range(_TRIES_MAX):
                self._rows, self._outgoing = RowBuffer(self._cluster), []
                result = await decide(conflicts)
                # An invalid message must not use up a number.
                checked = {exchange.effect for exchange in self._contents}
                if any(exchange.effect not in checked for _, exchange in self._outgoing):
                    await self._encode_outgoing()
                if await self._commit():
                    break
            else:
                raise _contended()
        await self._encode_outgoing()
        return result, [
            {"effect": each.effect, "number": each.number, "content": self._contents[each]}
            for _, each in self._outgoing
        ]

    async def _encode_outgoing(self) -> None:
        def encode() -> None:
            for outgoing, each in missing:
                self._contents[each] = outgoing.encode(self.partner, each.number, each.at_ms)

        if missing := [pair for pair in self._outgoing if pair[1] not in self._contents]:
            await asyncio.to_thread(encode)

    async def _commit(self) -> bool:
        # A repeated key would return the result of an earlier attempt's different changes.
        key, writes = EffectKey(f"edi/{uuid.uuid4().hex}"), self._rows.writes
        written = await self._cluster.write_rows(writes, effect_key=key)
        self.effects += written.effect_keys
        if written.failure is None:
            return True
        if written.failure.error_code not in ("table_conflict", "table_taken"):
            raise written.failure
        failed = writes[written.count]
        is_new_sent = failed.condition == "absent" and failed.key.startswith(f"{self._scope}/sent/")
        if is_new_sent and written.failure.error_code == "table_conflict":
            raise _damaged(_COUNTERS_TABLE, "is behind the control numbers that were sent")
        return False

    async def read_ahead(
        self, finds: Iterable[tuple[str, str]], verdicts: Iterable[Verdict] = (), **added: int
    ) -> None:
        """Read the rows for these `find` and `settle` calls, and for new exchanges by direction."""
        names = [self._unique_name(by, value) for by, value in finds]
        names += (self._name("sent", _answered_number(each)) for each in verdicts)
        names += map(self._counter_name, _DIRECTIONS)
        await self._rows.load(names + self._oldest(added, _SPARE_NUMBERS))
        for direction in added:
            self.partner.latest_numbers[direction] = (await self._counter(direction))[1]
        await self._rows.load(self._oldest(added, 0))

    def _oldest(self, added: Mapping[str, int], spare: int) -> list[RowName]:
        """Return the rows that new exchanges are expected to push out of the history."""
        names: list[RowName] = []
        for direction, count in added.items():
            latest = self.partner.latest_numbers.get(direction, 0)
            start = self._number_after(direction, latest) - self.partner.history
            numbers = range(max(start, 1), start + min(count, self.capacity) + spare)
            names += (self._name(direction, number) for number in numbers)
        return names

    async def find(self, by: str, value: str) -> Exchange | None:
        """Return the exchange with a unique key: `effect` or `identity`."""
        stored = await self._rows.get(self._unique_name(by, value))
        if not stored:
            return None
        exchange = _decode(stored)
        is_pruned = self._name(exchange.direction, exchange.number) in self._rows.deleted
        return None if is_pruned else exchange

    async def add(self, effect: str, identity: str = "", **fields: Any) -> Exchange:
        """Store an exchange once per `effect`. No other exchange may have the `identity`."""
        if existing := await self.find("effect", effect):
            return existing
        direction, at_ms = fields["direction"], time.time_ns() // 1_000_000
        stored, latest = await self._counter(direction)
        number = self._number_after(direction, latest)
        if number > CONTROL_NUMBER_MAX:
            raise _damaged(_COUNTERS_TABLE, "has reached the highest control number")
        exchange = Exchange(
            partner=self.partner.name,
            execution=self._cluster.execution,
            at_ms=at_ms,
            due_at_ms=at_ms + self.partner.expect_within_ms if fields["state"] == "awaiting" else 0,
            number=number,
            effect=effect,
            **{"control_number": str(number), **fields},
        )
        await self._prune(direction, number - self.partner.history)
        self._rows.replace(self._counter_name(direction), stored, str(number), {})
        self._put(exchange, "", identity)
        return exchange

    async def prepare(self, outgoing: Outgoing, effect: str) -> None:
        """Record an interchange under a new number."""
        exchange = await self.add(
            effect,
            direction="sent",
            state="awaiting" if outgoing.awaits_acknowledgement(self.partner) else "sent",
            types=outgoing.type,
            functional_id=outgoing.group.get("e1", ""),
            messages=len(outgoing.messages),
            detail=outgoing.detail,
        )
        self._outgoing.append((outgoing, exchange))

    async def deliver_all(self, prepared: Sequence[Mapping[str, Any]]) -> None:
        """Start the transports concurrently, so that they share commits."""
        for result in await asyncio.gather(*map(self.deliver, prepared), return_exceptions=True):
            if isinstance(result, BaseException):
                raise result

    async def deliver(self, prepared: Mapping[str, Any]) -> str:
        """Start the transport once for a prepared interchange, and return the execution ID."""
        partner, key = (
            self.partner,
            EffectKey(f"edi/{fingerprint(self._scope, prepared['effect'])}"),
        )
        properties = {"partner": partner.name, "control_number": str(prepared["number"])}
        if partner.transport_connection:
            properties["connection"] = partner.transport_connection
        document = Document(DocumentId("0"), prepared["content"], properties=properties)
        self.effects.append(key)
        try:
            return await self._cluster.start(partner.transport, document, effect_key=key)
        except StepError as error:
            raise StepError(
                f"cannot start {partner.transport}, the `transport` of {partner.name}: "
                f"{error.message}",
                error_class=error.error_class,
                error_code=error.error_code,
            ) from None

    async def settle(self, verdict: Verdict) -> Verdict | None:
        """Apply an acknowledgement and return its result, or None if it matches no exchange."""
        number = _answered_number(verdict)
        if not number:
            return None
        _, latest = await self._counter("sent")
        is_old = number <= latest - self.partner.history
        stored = await self._rows.get(self._name("sent", number))
        if not stored:
            return verdict if is_old and number >= self.partner.first_control_number else None
        exchange = _decode(stored)
        if not verdict.answers(exchange):
            return None
        verdict = verdict.counted_against(exchange)
        self._put(verdict.applied_to(exchange, self.partner.expect), stored)
        if is_old:
            await self._prune("sent", number)
        return verdict

    async def _counter(self, direction: str) -> tuple[str, int]:
        stored = await self._rows.get(self._counter_name(direction))
        if stored and not stored.isdecimal():
            raise _damaged(_COUNTERS_TABLE, "is not a whole number")
        return stored, int(stored or 0)

    def _number_after(self, direction: str, latest: int) -> int:
        return max(latest + 1, self.partner.first_control_number if direction == "sent" else 1)

    async def _prune(self, direction: str, number: int) -> None:
        name = self._name(direction, number)
        stored = await self._rows.get(name) if number > 0 else ""
        if stored and _decode(stored).state != "awaiting":
            self._rows.replace(name, stored, "", {})

    def _name(self, direction: str, number: int) -> RowName:
        return RowName(EXCHANGES_TABLE, f"{self._scope}/{direction}/{number:09}")

    def _unique_name(self, by: str, value: str) -> RowName:
        return RowName(EXCHANGES_TABLE, fingerprint(self._scope, value), by)

    def _counter_name(self, direction: str) -> RowName:
        return RowName(_COUNTERS_TABLE, f"{self._scope}/{direction}")

    def _put(self, exchange: Exchange, stored: str, identity: str = "") -> None:
        names = {"effect": exchange.effect, "identity": identity}
        unique = {by: self._unique_name(by, text).key for by, text in names.items() if text}
        name = self._name(exchange.direction, exchange.number)
        self._rows.replace(name, stored, _encode(exchange), unique)


def _answered_number(verdict: Verdict) -> int:
    """Return the control number that a verdict answers, or 0 if no such number is ever sent."""
    text = verdict.control_number.lstrip("0")
    return int(text) if text.isdecimal() and len(text) <= len(str(CONTROL_NUMBER_MAX)) else 0


def _encode(exchange: Exchange) -> str:
    fields = {
        name: value[:_TEXT_LENGTH_MAX] if isinstance(value, str) else value
        for name, value in exchange.model_dump(exclude_defaults=True).items()
    }
    return json.dumps(fields, sort_keys=True, separators=(",", ":"), ensure_ascii=False)


def _decode(stored: str) -> Exchange:
    try:
        return Exchange.model_validate_json(stored)
    except ValueError:
        raise _damaged(EXCHANGES_TABLE, "is not an exchange") from None


def _damaged(table: str, problem: str) -> StepError:
    return StepError(
        f"a row of this partner in the key table {table} {problem}; find it with "
        f"`molecule table show {table}` and correct it",
        error_class=ErrorClass.PERMANENT,
    )


def _contended() -> StepError:
    return StepError(
        "too many executions are updating this partner's rows at once",
        error_class=ErrorClass.TRANSIENT_DEFINITE,
    )

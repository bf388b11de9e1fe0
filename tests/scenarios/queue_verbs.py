"""Verbs of the scenario language about queues."""

from typing import Any

from molecule.wire.v1 import commands_pb2 as wire
from tests.scenarios.key_verbs import KeyVerbs
from tests.scenarios.script import Command


class QueueVerbs(KeyVerbs):
    """The part of `Runner` with these verbs."""

    def _say_enqueue(self, name: str, token: int, command: Command) -> dict[str, Any]:
        """say n1 enqueue e1 token=1 effect=f1 value=7 key=a delay=5s: into the queue `parcels`."""
        result = wire.PutItem(
            execution=name,
            token=token,
            sequence=self._sequence(name, command),
            effect_key=command.options["effect"],
            queue="parcels",
            value=command.options["value"],
            key=command.options.get("key", ""),
            delay_ms=command.duration_ms("delay", "0s"),
        )
        return {"put_item": result}

    def _say_dequeue(self, name: str, token: int, command: Command) -> dict[str, Any]:
        """say n1 dequeue e1 token=1 effect=f1 count=3 tries=2: the next items of it."""
        result = wire.TakeItems(
            execution=name,
            token=token,
            sequence=self._sequence(name, command),
            effect_key=command.options["effect"],
            queue=command.options.get("queue", "parcels"),
            count=command.number("count", 1),
            tries=command.number("tries", 2),
        )
        return {"take_items": result}

    def _say_collect(self, name: str, token: int, command: Command) -> dict[str, Any]:
        """say n1 collect e1 token=1 effect=f1 key=a document=7 count=2 within=5s: into its list."""
        result = wire.CollectDocument(
            execution=name,
            token=token,
            sequence=self._sequence(name, command),
            effect_key=command.options["effect"],
            step="gather",
            key=command.options["key"],
            document=command.options["document"],
            count=command.number("count", 0),
            timeout_ms=command.duration_ms("within", "1h"),
        )
        return {"collect_document": result}

    def _say_compare(self, name: str, token: int, command: Command) -> dict[str, Any]:
        """say n1 compare e1 token=1 effect=f1 set=s1: compare a stored set with the baseline."""
        result = wire.CompareSet(
            execution=name,
            token=token,
            sequence=self._sequence(name, command),
            effect_key=command.options["effect"],
            step="find",
            set=wire.DocumentRef(digest=command.options["set"], size_bytes=100),
        )
        return {"compare_set": result}

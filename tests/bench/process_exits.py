"""Follow the nodes' logs for processes that died or were stopped."""

import json
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, Final

_MESSAGE: Final = re.compile(rb'{.*?"msg": ?"([^"]*)"')


class ExitLog:
    """Each read continues where the previous one ended."""

    def __init__(self, logs: Iterable[Path]) -> None:
        self._offsets = dict.fromkeys(logs, 0)

    def deaths(self) -> list[dict[str, Any]]:
        return list(self._read("worker_died", "node_process_ended", "gateway_ended"))

    def stopped_workers(self) -> set[int]:
        """Return the process IDs of the workers that their node stopped as planned."""
        return {event["pid"] for event in self._read("worker_stopped")}

    def _read(self, *messages: str) -> Iterator[dict[str, Any]]:
        for path in filter(Path.exists, self._offsets):
            with path.open("rb") as log:
                log.seek(self._offsets[path])
                for line in log:
                    if not line.endswith(b"\n"):
                        break
                    self._offsets[path] += len(line)
                    if (match := _MESSAGE.match(line)) and match[1].decode() in messages:
                        yield json.loads(line)

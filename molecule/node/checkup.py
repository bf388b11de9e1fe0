"""Collect local diagnostics for `molecule doctor`: links, file limit, libraries, disk growth."""

import asyncio
import importlib.util
import resource
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from molecule.config import NodeConfig
from molecule.model import extras
from molecule.storage import growth

_LATEST: Final = 10_000
"""How many recently finished executions are sampled to find what fills the disk."""
_TOLD: Final = 10
_SETTINGS: Final = {
    *("cluster", "role", "join", "zone", "slots", "workers", "timing_profile", "timing", "limits"),
    *("headroom", "retention", "log_level", "rpc", "http"),
}
"""The settings that are reported. None of them contains a secret or its location."""


class Checkup:
    """Reports what only this node can observe about itself.

    `links` returns, for each other member, whether this node is connected to it.
    """

    def __init__(
        self, config: NodeConfig, state_file: Path, links: Callable[[], Mapping[str, bool]]
    ) -> None:
        self._config = config
        self._state_file = state_file
        self._links = links

    async def view(self) -> Mapping[str, Any]:
        """Return the diagnostics as the API presents them."""
        left = await asyncio.to_thread(growth.by_process, self._state_file, latest=_LATEST)
        return {
            "node": self._config.id,
            "links": dict(self._links()),
            "descriptors_max": resource.getrlimit(resource.RLIMIT_NOFILE)[0],
            "extras_missing": extras.missing(_has_module),
            "log_every_ms": self._config.backup.log_every_ms if self._config.backup else 0,
            **_growth(left),
            "settings": self._config.model_dump(
                mode="json", include=_SETTINGS, exclude_defaults=True
            ),
        }


def _growth(left: Sequence[growth.Left]) -> Mapping[str, Any]:
    """Return the processes that use the most disk space, and the time range of the sample."""
    return {
        "ended_from_ms": min((one.first_at_ms for one in left), default=0),
        "ended_until_ms": max((one.last_at_ms for one in left), default=0),
        "fills": [
            {
                "environment": one.environment,
                "process": one.process,
                "executions": one.executions,
                "bytes": one.size_bytes,
            }
            for one in left[:_TOLD]
        ],
    }


def _has_module(name: str) -> bool:
    return importlib.util.find_spec(name) is not None

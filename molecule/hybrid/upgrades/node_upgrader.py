"""On each node of a site, download the bundle and pass it to root's installer in turn."""

import asyncio
import time
from functools import partial
from pathlib import Path
from typing import Final

import structlog

from molecule import __version__
from molecule.hybrid.routing import CallRouter
from molecule.hybrid.upgrades.bundle_store import PART_WITHIN_S, BundleStore
from molecule.model.errors import Conflict, InvalidInput, MoleculeError
from molecule.model.hybrid import upgrades
from molecule.model.hybrid.upgrades import NodeProgress, UpgradeOrder
from molecule.support import release_folder
from molecule.support.release_folder import ReleaseFolder

_log = structlog.get_logger()

_IDLE_S: Final = 5.0
_REPORT_S: Final = 1.0


class NodeUpgrader:
    """Asks the leader for instructions, because a worker node accepts no calls."""

    def __init__(self, data: Path, calls: CallRouter, releases: ReleaseFolder) -> None:
        self._calls, self._releases = calls, releases
        self._bundles, self._request = BundleStore(data), data / release_folder.REQUEST
        self._order: UpgradeOrder | None = None
        self._download_failure = NodeProgress()

    async def run(self) -> None:
        """Follow the leader's instructions while the server trusts a key, until cancelled."""
        while True:
            due_at_s = time.monotonic() + _REPORT_S
            try:
                if self._releases.trusted_keys():
                    await self.step(due_at_s)
            except MoleculeError as error:
                _log.debug("upgrade_interrupted", reason=error.message)
            except (OSError, ValueError) as error:
                _log.warning("upgrade_files_unusable", reason=str(error))
            await asyncio.sleep(due_at_s - time.monotonic() if self._order else _IDLE_S)

    async def step(self, until_s: float) -> None:
        """Report this node's progress, and then download or request the installation."""
        progress = self._progress(self._order) if self._order else NodeProgress()
        instruction = await self._calls.call_leader(upgrades.REPORT_PROGRESS, progress)
        self._order = order = instruction.order
        if order is None:
            return
        state = self._progress(order).state
        if state == "downloading":
            await self._download(order, until_s)
        elif state == "ready" and instruction.install:
            _log.info("upgrade_requested", version=order.bundle.version, sha256=order.bundle.sha256)
            await asyncio.to_thread(release_folder.publish, self._request, order.model_dump_json())

    def _progress(self, order: UpgradeOrder) -> NodeProgress:
        sha256 = order.bundle.sha256
        progress = partial(
            NodeProgress,
            attempt=order.attempt,
            version=__version__,
            received_bytes=self._bundles.received_bytes(sha256),
        )
        # The installer deletes the request last, so the result is complete without it.
        if self._request.exists():
            return progress(state="installing")
        if (installed := self._releases.installed()) and installed.sha256 == sha256:
            return progress(state="upgraded")
        for failure in (self._releases.last_failure(), self._download_failure):
            if failure.attempt == order.attempt:
                return progress(state="failed", error=failure.error)
        if refusal := self._releases.refusal(order.bundle):
            return progress(state="refused", error=refusal)
        return progress(state="ready" if self._bundles.has(sha256) else "downloading")

    async def _download(self, order: UpgradeOrder, until_s: float) -> None:
        fetch = partial(self._calls.call_leader, upgrades.COPY_PART, within_s=PART_WITHIN_S)
        await asyncio.to_thread(self._bundles.keep_only, order.bundle.sha256)
        try:
            while await self._bundles.fetch_part(order.bundle, fetch):
                if time.monotonic() >= until_s:
                    return
        except (Conflict, InvalidInput) as error:
            self._download_failure = NodeProgress(attempt=order.attempt, error=error.message)

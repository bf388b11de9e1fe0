"""A voter reduced to the parts that backups need, built around a state machine and its log."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

from prometheus_client import CollectorRegistry, generate_latest

from molecule.config import NodeConfig
from molecule.model.errors import NotFound
from molecule.model.naming.ids import Digest
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.backup.ledger_writer import LedgerWriter
from molecule.node.backup.log_archive import LogArchive
from molecule.node.backup.runner import BackupRunner
from molecule.node.replication import storage_rows
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.replica import Replica as NodeReplica
from molecule.raft.model.configuration import Configuration
from molecule.storage.documents.store import DocumentStore
from molecule.storage.state_store import StateStore
from molecule.telemetry.metrics.backup_metrics import BackupMetrics
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.offline.backups import KEY_TEXT, LIMITS, MEMBERS, LoggedReplica, config
from tests.unit.cluster.builders import stored


class Voter:
    """A voter with a backup runner and a log archive. Proposals commit immediately."""

    def __init__(self, settings: BackupSettings | None, folder: Path) -> None:
        self.replica = LoggedReplica()
        self.registry = CollectorRegistry()
        self.settings, self.folder = settings, folder
        self.documents_ms = 0
        """The current time of the document store's clock."""

    async def propose_with_retry(self, commands: Sequence[c.Command], **_options: object) -> Any:
        return SimpleNamespace(outcomes=self.replica.commit(*commands).outcomes)

    def metric(self, name: str) -> float:
        lines = generate_latest(self.registry).decode().splitlines()
        return next(float(line.split()[1]) for line in lines if line.startswith(f"{name} "))

    def config(self) -> NodeConfig:
        key = self.folder / "master.key"
        key.write_text(KEY_TEXT)
        update = {"backup": self.settings, "master_key": f"file:{key}"}
        return config(self.folder).model_copy(update=update)

    async def _save(self, store: StateStore) -> None:
        """Flush applied entries to disk periodically, as a real node does."""
        while True:
            await asyncio.sleep(LIMITS.flush_interval_ms / 1000)
            store.stage(storage_rows.snapshot_batch(self.replica.machine.take_dirty()))
            await store.flush()

    @asynccontextmanager
    async def backups(self) -> AsyncIterator[BackupRunner]:
        store = await StateStore.create(self.folder / "state.db", limits=LIMITS)
        documents = await DocumentStore.open(
            self.folder / "documents", limits=LIMITS, clock_ms=lambda: self.documents_ms
        )
        large = await documents.put(b"a large document")
        self.replica.submit("e1", input=stored(large.digest))
        store.stage(storage_rows.snapshot_batch(self.replica.machine.take_dirty()))
        await store.flush()

        async def document(digest: Digest) -> bytes:
            content = await documents.get(digest)
            if content is None:
                raise NotFound(digest)
            return content

        metrics, forwarder = BackupMetrics(self.registry), cast("Forwarder", self)
        self.metrics = metrics
        archive = LogArchive(
            self.config(),
            replica=cast("NodeReplica", self.replica),
            group=self.replica,
            document=document,
            forwarder=forwarder,
            metrics=metrics,
        )
        runner = BackupRunner(
            self.config(),
            state=lambda: self.replica.state,
            store=store,
            documents=documents,
            document=document,
            forwarder=forwarder,
            metrics=metrics,
            archive=archive,
            ledger=LedgerWriter(
                self.config(), state=lambda: self.replica.state, age_s=lambda: 0, metrics=metrics
            ),
        )
        self.documents = documents
        runner.members_changed(Configuration.initial(["n1"], births=dict(MEMBERS)))
        parts = (runner.run(), archive.run(), self._save(store))
        running = [asyncio.create_task(part) for part in parts]
        try:
            yield runner
        finally:
            for task in running:
                task.cancel()
                with suppress(asyncio.CancelledError):
                    await task
            await store.close()
            await documents.close()

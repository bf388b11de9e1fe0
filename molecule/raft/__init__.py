"""Raft consensus: the PySyncObj core with Molecule's own clock, disk, network and membership.

Layer 4: may import only `molecule.model`, `molecule.config` and `molecule.wire` from Molecule.
Start reading at `protocol/replica.py` (takes messages and time, returns an `Outbox`), then
`persistence/journal.py` (the write-ahead log), then `runtime/driver.py` (the asyncio shell). Only
`core/pysyncobj_adapter.py` imports PySyncObj. "The core" always means that library.
"""

"""Molecule: a clustered integration runtime. Start reading at `docs/architecture.md`."""

__version__ = "0.3.0.dev0"

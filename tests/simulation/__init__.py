"""The deterministic simulator for Raft. `whole/` extends it to whole nodes.

Each run has one thread, one seed, and a simulated clock, network and disk. The Raft simulator may
import `molecule.raft` and the wire messages, but no layer above them. Start reading at `world.py`;
`run.py` is the command line.
"""

"""Carry out the engine's instructions for long lists, and keep their batches."""

"""Propose, forward and apply commands, and persist the replicated state."""

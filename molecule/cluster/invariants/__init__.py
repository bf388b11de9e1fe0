"""Slow consistency checks that recount the state."""

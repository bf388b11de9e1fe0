"""Read-only JSON views of the state."""

"""The in-memory state of an execution: frames, document lists and the shared run state."""

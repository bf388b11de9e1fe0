"""The node's side of the worker protocol."""

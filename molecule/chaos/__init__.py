"""Fault injection against a user's own cluster, behind the `molecule chaos` command.

A run records a history (`history/`). The checker (`checks/`) and the report (`report/`) read only
that history. The project's own chaos harness shares these three packages.
"""

"""Fault injection against a user's own cluster, behind the `molecule chaos` command.

The fault injector records a history of the run. The checker reads only that history.
"""

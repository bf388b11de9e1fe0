"""The `molecule repair` command."""

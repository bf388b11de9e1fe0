"""The `molecule chaos` commands, which the CLI loads by name."""

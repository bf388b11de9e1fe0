"""The `molecule connector check` command, which compares a profile with a real account."""

"""The `molecule connector` commands, which add, import, create and check connectors."""

"""The fields that a mapping names, and how a write treats those without a value."""

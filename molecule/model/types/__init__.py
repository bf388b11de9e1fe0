"""The types that JSON does not show, the values that carry them, and the shapes of schemas."""

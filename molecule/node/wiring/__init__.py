"""Construction of a node's components at startup."""

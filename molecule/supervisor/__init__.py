"""The supervisor of a node's processes, and the fork servers that start them quickly."""

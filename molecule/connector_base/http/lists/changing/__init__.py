"""Read a list by page numbers or offsets, although it may change meanwhile."""

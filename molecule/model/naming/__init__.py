"""Formats and validation of ids, names, keys and paths."""

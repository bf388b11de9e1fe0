"""Compatibility with every release: its public surface, its journals and its stored data."""

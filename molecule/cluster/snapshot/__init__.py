"""Encode the state as snapshot rows and load it again."""

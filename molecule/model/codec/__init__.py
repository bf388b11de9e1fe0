"""Encode values without losing a digit or a type, for storage and for other processes."""

"""Translate exported Boomi components into a process repository."""

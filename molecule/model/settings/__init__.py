"""Sections of the node configuration, connection gate policies and optional extras."""

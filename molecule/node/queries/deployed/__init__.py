"""Queries on deployed processes: their versions, source files and listeners."""

"""Fit fields to the columns of a table: their names, their types and their precision."""

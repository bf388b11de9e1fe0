"""Translate the database addresses and SQL statements of Boomi components."""

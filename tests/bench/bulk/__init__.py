"""Bulk loads, compared with dlt and with the database alone."""

"""The history of a chaos run: its records, file format, reader and writer.

Start with `records.py`, which defines the records, and `queries.py`, which queries them.
"""

"""Avro schemas and the binary encoding of one value."""

"""Protobuf schemas and the binary encoding of one message."""

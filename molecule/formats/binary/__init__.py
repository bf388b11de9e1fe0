"""Avro container files and length-delimited Protobuf files."""

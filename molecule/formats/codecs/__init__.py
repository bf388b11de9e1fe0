"""Avro and Protobuf: their schemas, and the conversion of one value to and from bytes."""

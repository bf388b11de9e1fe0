"""Streaming readers and writers for file formats, with compression and charset handling.

Supports CSV, fixed width, X12, EDIFACT, HL7 v2, MT940, XML, Excel, Parquet, JSON, JSON Lines, text
and bytes. Named schemas are in `schemas`, and Avro and Protobuf in `codecs`.

Layer 1: works only on the byte iterables passed in. Start with `reading.py`.
"""

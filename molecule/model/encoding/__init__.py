"""Byte and string encodings of documents, JSON, dead letter origins and trace contexts."""

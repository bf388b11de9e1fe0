"""Content types and declared charsets, and the encoding of HTTP bodies."""

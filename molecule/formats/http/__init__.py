"""Content types, and the encoding of the bodies of HTTP requests and responses."""

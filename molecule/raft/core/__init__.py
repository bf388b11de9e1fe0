"""The PySyncObj adapter, peer links, and the context that a replica's components share."""

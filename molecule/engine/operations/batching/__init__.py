"""Send the requests of several documents together, and handle their shared replies."""

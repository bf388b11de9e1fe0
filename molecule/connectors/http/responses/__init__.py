"""Parse a response, and recognize the failures that it reports."""

"""Generate processes and rows, and compare what they do with a reference model."""

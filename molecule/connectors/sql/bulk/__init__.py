"""Write and read many rows at a time."""

"""The `kafka` connector and its publish operation."""

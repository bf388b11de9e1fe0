"""The `mqtt` connector and its publish operation."""

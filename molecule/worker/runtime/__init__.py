"""Loading processes and calling their components."""

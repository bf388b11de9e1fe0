"""A soak test of a whole company of processes on one cluster."""

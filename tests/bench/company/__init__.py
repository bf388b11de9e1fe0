"""The costs of running a whole company of processes on one cluster."""

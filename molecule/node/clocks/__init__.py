"""Clocks for leases and cluster time, and the back-off of an idle node."""

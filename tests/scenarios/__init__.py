"""Scenarios on a simulated cluster; start with `node_partitioned.txt`, then `runner.py`."""

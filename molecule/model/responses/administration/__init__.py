"""The responses about the cluster itself, its nodes and its upgrades."""

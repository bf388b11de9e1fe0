"""Communication with the node process: stream, lease, cluster time and commands."""

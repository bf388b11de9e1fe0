"""Generated histories of a replication, on real servers."""

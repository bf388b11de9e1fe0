"""The rules for the steps of a process that replicates tables."""

"""The cluster and data that the console's browser tests use."""

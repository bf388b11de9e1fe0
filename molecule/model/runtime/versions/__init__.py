"""The properties of a process version that the cluster stores with it."""

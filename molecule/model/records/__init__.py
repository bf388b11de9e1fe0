"""The balance of an execution, and the keys, names and claims of its records."""

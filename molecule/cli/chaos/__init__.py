"""The `chaos` and `demo` commands, which inject faults into a cluster."""

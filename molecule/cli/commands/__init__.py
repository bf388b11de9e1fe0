"""Commands that operate on a running cluster, with one module per resource."""

"""The record types that the replicated state holds, with one module per feature."""

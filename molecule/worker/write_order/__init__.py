"""Check each keyed write against the write log, so that it replaces no newer data."""

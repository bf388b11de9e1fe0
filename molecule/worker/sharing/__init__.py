"""Run the requests of several callers together, and give each its own outcome."""

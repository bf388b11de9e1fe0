"""Keep the writes of each record in the order of their data."""

"""Documents that a process sends to another site, stored and forwarded exactly once."""

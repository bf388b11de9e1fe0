"""The HTTP listener trigger, with its declared API, caller authentication and rate limit."""

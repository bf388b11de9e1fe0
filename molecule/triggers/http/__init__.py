"""The HTTP listener trigger, with its caller authentication and rate limit."""

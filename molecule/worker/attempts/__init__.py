"""Running one attempt of an execution and sending its requests."""

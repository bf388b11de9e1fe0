"""Authenticate, validate and commit submissions of new executions."""

"""Helpers for tasks and threads that run at the same time."""

"""Replays: choose the two versions, page through past executions and add up the results."""

"""Metrics, traces, trigger health and the steps that are running."""

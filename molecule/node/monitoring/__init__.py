"""Metrics, built-in alerts, readiness checks and watchdogs."""

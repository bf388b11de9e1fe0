"""Definitions of alerts, deadlines, notifications and notification routes."""

"""Advance through a long list one window at a time, and report the progress."""

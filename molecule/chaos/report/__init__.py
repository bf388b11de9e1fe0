"""The statistics of a chaos run and their HTML page."""

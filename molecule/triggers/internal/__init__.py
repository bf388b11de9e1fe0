"""Triggers that need no external system: schedules, queues, other processes and manual starts."""

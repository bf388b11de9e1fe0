"""Monitor disk space and purge data that is past its retention period.

Retention commits a cutoff time, so single executions cannot be purged. A list of executions would
grow the log just when disks are full.
"""

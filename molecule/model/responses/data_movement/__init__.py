"""The responses about business records: their search, balance, sync and replication."""

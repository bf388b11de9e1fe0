"""Compare batches of messages with one message at a time, on real tables."""

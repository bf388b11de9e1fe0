"""Steps that use key tables, queues, caches and deduplication keys."""

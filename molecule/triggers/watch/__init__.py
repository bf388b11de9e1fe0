"""The `*.watch` triggers, which poll folders, buckets and database tables."""

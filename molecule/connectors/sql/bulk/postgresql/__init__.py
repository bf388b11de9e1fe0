"""Read and write PostgreSQL tables in batches."""

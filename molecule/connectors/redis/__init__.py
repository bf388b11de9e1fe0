"""The `redis` connector and its publish operation for streams and channels."""

"""The `http` connector and its request, pagination and download operations."""

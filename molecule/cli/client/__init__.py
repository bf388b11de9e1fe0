"""The API client, shared options, error reporting and output formatting of the CLI."""

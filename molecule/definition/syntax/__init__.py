"""Safe YAML parsing, typed value readers and the findings that report errors in users' files."""

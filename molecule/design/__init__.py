"""The worker's side of the design API: tasks that process undeployed text and sample data."""

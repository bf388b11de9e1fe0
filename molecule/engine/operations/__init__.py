"""Steps that send requests or wait: effects, retries, signals and child executions."""

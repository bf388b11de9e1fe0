"""State transitions of executions, including failover, compensation and completion."""

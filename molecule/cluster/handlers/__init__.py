"""Command handlers for executions, deployments, triggers and operator overrides."""

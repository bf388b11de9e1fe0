"""The protocols through which components use the cluster's own state and services."""

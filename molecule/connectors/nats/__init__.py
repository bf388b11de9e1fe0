"""The `nats` connector and its publish operation for JetStream."""

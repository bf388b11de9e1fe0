"""The `amqp` connector and its publish operation for AMQP 0-9-1 brokers."""

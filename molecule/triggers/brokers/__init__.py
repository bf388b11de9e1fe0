"""Triggers that consume messages from AMQP, Kafka, MQTT and NATS brokers, and from mailboxes."""

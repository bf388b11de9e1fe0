"""The `amqp1` connector, trigger and publish operation for AMQP 1.0 brokers.

The connector has its own small client, because Qpid Proton has no Linux wheels, and the Azure SDK's
stack is private.
"""

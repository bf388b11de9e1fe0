"""The services that the gateway and other nodes call."""

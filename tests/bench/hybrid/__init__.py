"""The cost of hubs and sites."""

"""The link messages of hubs and sites."""

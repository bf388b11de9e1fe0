"""Shops and ERPs that the order-to-cash template runs against, without a cluster."""

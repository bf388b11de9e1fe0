"""The reports that sites send, and the hub's views, metrics and alerts for them."""

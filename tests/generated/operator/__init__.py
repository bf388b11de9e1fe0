"""Generated histories in which an operator repairs failures through the real actions."""

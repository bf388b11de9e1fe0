"""Serialization of frames as positions, and the commits that carry them."""

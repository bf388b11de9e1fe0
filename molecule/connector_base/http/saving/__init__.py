"""The `save` step of a profile's record types, which works through the sides of a sync."""

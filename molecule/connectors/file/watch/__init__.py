"""The `file.watch` trigger, and the base of the triggers that watch file servers and buckets."""

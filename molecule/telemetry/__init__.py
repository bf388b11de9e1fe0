"""Metrics, logs and traces. Layer 4; may be imported by layer 4 and above."""

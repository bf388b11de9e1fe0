"""The replicated state, its records and the encoders that they share."""

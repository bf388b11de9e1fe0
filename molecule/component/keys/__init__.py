"""The expressions whose results are stored as keys, and must be the same in every release."""

"""Explain the scheduler's decisions to operators, for `why` and for previews."""

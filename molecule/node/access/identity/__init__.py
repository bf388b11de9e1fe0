"""Local users, API tokens and sessions."""

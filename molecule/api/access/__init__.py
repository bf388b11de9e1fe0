"""Routes for access control and for the policies of environments."""

"""Show and edit the table of an environment's sites."""

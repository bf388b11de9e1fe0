"""Run the drafts of a hub at a site."""

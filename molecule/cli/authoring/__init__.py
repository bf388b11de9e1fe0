"""Commands that create, lint, test, compare and deploy processes."""

"""The rules for where a document goes after a step: output, errors, compensation, detaching."""

"""The process model, its parser and the checks on steps and options."""

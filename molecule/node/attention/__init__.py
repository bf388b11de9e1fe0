"""The one account of what needs attention, which the console and the CLI show."""

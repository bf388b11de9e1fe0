"""What follows a failure: catching, retrying, compensating and detaching."""

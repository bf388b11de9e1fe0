"""The operations that plan a change to the fleet, and the views of dropped sites."""

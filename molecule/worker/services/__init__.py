"""Work other than executions: triggers, builds, connection tests and notifications."""

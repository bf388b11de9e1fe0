"""The record journal of an execution, and the journeys of records that can be read from it."""

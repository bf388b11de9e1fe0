"""Short names for the trigger fakes of `molecule.sdk.testing`."""

from molecule.sdk import testing

Cluster = testing.FakeCluster
Context = testing.FakeTriggerContext
Died = testing.TriggerCrashed
Idle = testing.TriggerIdle
OpenDoor = testing.FieldStamper

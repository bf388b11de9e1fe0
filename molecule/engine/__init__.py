"""The interpreter of one execution: it receives events and returns instructions.

Layer 2, pure: it may import `model`, `config`, `component`, `expression` and `definition`, and uses
no clock, randomness, I/O, threads, asyncio or logging. Start with `protocol/events.py` and
`protocol/instructions.py`, then read `interpreter.py`.

Terms used throughout this package:

* An owner is the worker that runs one attempt of the execution.
* A position is the serialized frame tree in a checkpoint, from which a later owner resumes.
* A sequence is dropped when a scope around it has failed or ended, so nothing new starts in it.
* A detached branch is a copy of the frames on which one in-doubt document continues separately.
* A batch is one document that stands for many consecutive documents of a long list.
* A part is a child execution that runs one iteration of a distributed `foreach`.
"""

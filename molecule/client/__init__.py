"""The Python client of the REST API. Start with `clients.py`.

`routes.py`, `operations.py` and `failover.py` decide what to send and do no I/O, so the synchronous
client, the asynchronous client and the CLI share them. Nothing here may import gRPC, pydantic or
rich.
"""

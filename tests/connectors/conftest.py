import pytest

from molecule.sdk import testing


@pytest.fixture
async def connect():
    """Return a function that opens a client, which is closed after the test."""
    clients = []

    async def open_client(type_, settings, secret):
        clients.append(testing.make_client(type_, settings, {"env:SECRET": secret}))
        await clients[-1].open()
        return clients[-1]

    yield open_client
    for client in clients:
        await client.close()

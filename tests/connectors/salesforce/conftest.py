import pytest

from tests.fakes import salesforce


@pytest.fixture
async def crm(connect):
    """A fake Salesforce, with a connected `client`."""
    async with salesforce.running() as fake:
        auth = f"{{type: oauth2.client_credentials, client: {salesforce.CLIENT_ID}}}"
        fake.settings = f"{{base_url: '{fake.url}', credential: 'env:SECRET', auth: {auth}}}"
        fake.client = await connect("salesforce", fake.settings, salesforce.CLIENT_SECRET)
        yield fake

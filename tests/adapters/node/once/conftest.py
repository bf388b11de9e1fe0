"""A billing system whose lists are in memory, and one whose lists may be in batches."""

import pytest

from molecule.config import Limits
from tests.fakes.billing import open_billing

# A waiting attempt ends at once, so that the test's clock decides when it continues.
SHORT = Limits(wait_in_worker_ms_max=1)
LONG = Limits(wait_in_worker_ms_max=1, batch_rows=2, intents_per_commit_max=4)


@pytest.fixture
async def shop(tmp_path):
    async with open_billing(tmp_path, SHORT) as billing:
        yield billing


@pytest.fixture(params=[SHORT, LONG], ids=["short", "long"])
async def lists(request, tmp_path):
    async with open_billing(tmp_path, request.param) as billing:
        yield billing

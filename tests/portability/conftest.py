"""Fixtures that need nothing from the folders above, which assume Linux."""

import pytest

from tests.portability.laptop import PLATFORMS, Laptop


@pytest.fixture(params=PLATFORMS)
def laptop(request, tmp_path):
    return Laptop(request.param, tmp_path)

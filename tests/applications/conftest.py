"""The fixture that the tests of real and mock applications share."""

import pytest

from tests.applications.added_profile import AddedProfile, peer_class, real_peer_class


@pytest.fixture
async def profile(name, tmp_path, request):
    """Add the profile `name`, and run a new peer for it. A `server` test gets the real one."""
    is_real = request.node.get_closest_marker("server")
    peer = (real_peer_class if is_real else peer_class)(name)()
    async with peer.running(tmp_path):
        yield AddedProfile(name, peer)

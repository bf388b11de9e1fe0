"""The conformance adapters of the connectors that hold keys."""

import pytest

from molecule.sdk import testing as kit

pytestmark = pytest.mark.slow


class KeyRules(kit.Conformance):
    not_applicable = {"step_login": "The keys are used locally, without a login."}

    async def run(self, verb, value, key="k" * 32):
        (connector,) = self.connectors
        client = kit.make_client(connector, self.settings, {"key": key})
        await client.open()
        step = f"{{connection: c, type: {connector}.{verb}}}"
        return (await kit.run_operation(client, step, value, timeout_s=120)).values[0]

    async def round_trip(self):
        encrypted = await self.run("encrypt", kit.SAMPLE_BYTES)
        yield kit.RoundTrip(kit.SAMPLE_BYTES, await self.run("decrypt", encrypted))

    async def refusal(self):
        encrypted = await self.run("encrypt", kit.SAMPLE_BYTES)
        yield kit.Refusal(self.run("decrypt", encrypted, key="w" * 32), self.reason)


class TestData(KeyRules):
    connectors, settings, reason = ("data",), "{credential: key}", "key"


class TestPgp(KeyRules):
    connectors, settings, reason = ("pgp",), "{shared_passphrase: key}", "passphrase"

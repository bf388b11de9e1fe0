"""The conformance adapter of Singer taps and targets."""

import json
from decimal import Decimal

import pytest

from molecule.sdk import testing as kit
from tests.connectors.singer.programs import sync

pytestmark = pytest.mark.slow

WRITE = "{type: singer.write, connection: c, stream: orders}"
REJECTED = "sys.exit('FATAL: password authentication failed for user app')"


class TestSinger(kit.Conformance):
    connectors, triggers = ("singer",), ("singer.tap",)
    not_applicable = {
        "gap": "A tap's state is opaque, and the protocol cannot report a gap.",
        "duplicate": "Records have no identity, so none is skipped.",
        "refusal": "A target that exits with an error may have written any of its records.",
    }

    async def round_trip(self, scripted, tmp_path):
        name, numbers = json.dumps(kit.SAMPLE_TEXT), ", ".join(map(str, kit.SAMPLE_NUMBERS))
        line = f'{{"type": "RECORD", "stream": "orders", "record": {{{name}: [{numbers}]}}}}'
        records = (await sync(await scripted(f"print({line!r})"))).cluster.values()
        copy = tmp_path / "copy"
        body = f"open({str(copy)!r}, 'w').write(sys.stdin.readlines()[-1])"
        await kit.run_operation(await scripted(body, "target-test"), WRITE, records, timeout_s=120)
        written = json.loads(copy.read_bytes(), parse_float=Decimal)["record"]
        yield kit.RoundTrip({kit.SAMPLE_TEXT: kit.SAMPLE_NUMBERS}, written)

    async def order(self, scripted):
        context = await sync(await scripted("record(v=1); record(v=2)"), batch=1)
        yield kit.Order(context.cluster, [{"v": 1}, {"v": 2}])

    async def step_login(self, scripted):
        target = await scripted(REJECTED, "target-test")
        yield kit.RejectedLogin(kit.run_operation(target, WRITE, {"id": 1}, timeout_s=120))

    async def trigger_login(self, scripted):
        yield kit.RejectedLogin(sync(await scripted(REJECTED)))

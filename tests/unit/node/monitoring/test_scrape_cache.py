"""Metrics are written once for all who ask at the same time, and rest after that."""

import asyncio

import pytest

from molecule.node.monitoring.scrape_cache import ScrapeCache
from molecule.telemetry.metrics.exposition import MetricsFormat


async def test_however_many_ask_it_takes_no_more_than_a_part_of_a_processor() -> None:
    now_s, written = 100.0, 0

    def render(_form: MetricsFormat) -> bytes:
        nonlocal now_s, written
        written += 1
        now_s += 0.5
        return str(written).encode()

    scrapes = ScrapeCache(render, now_s=lambda: now_s)
    asked = (scrapes.text(MetricsFormat.TEXT) for _ in range(20))
    assert set(await asyncio.gather(*asked)) == {b"1"}
    now_s += 1.4
    assert await scrapes.text(MetricsFormat.TEXT) == b"1"
    now_s += 0.2
    assert await scrapes.text(MetricsFormat.TEXT) == b"2"
    assert await scrapes.text(MetricsFormat.OPEN) == b"3"


async def test_a_text_that_could_not_be_written_is_tried_again() -> None:
    texts = [b"", b"all"]

    def render(_form: MetricsFormat) -> bytes:
        if not (text := texts.pop(0)):
            raise RuntimeError
        return text

    scrapes = ScrapeCache(render)
    with pytest.raises(RuntimeError):
        await scrapes.text(MetricsFormat.TEXT)
    assert await scrapes.text(MetricsFormat.TEXT) == b"all"

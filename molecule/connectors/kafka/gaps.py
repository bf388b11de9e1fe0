"""Detect messages that Kafka deleted before the consumer group read them.

The library resets an offset that is out of range without reporting it.
"""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from molecule.component.triggering import TriggerContext

if TYPE_CHECKING:
    from aiokafka import AIOKafkaConsumer, ConsumerRecord, TopicPartition


class GapDetector:
    """Compares each fetch with the offset at which it should have started."""

    def __init__(self, context: TriggerContext, consumer: "AIOKafkaConsumer") -> None:
        self._context = context
        self._consumer = consumer
        self._expected: dict[TopicPartition, int | None] = {}

    async def check(
        self, batches: "Mapping[TopicPartition, Sequence[ConsumerRecord]]"
    ) -> "dict[TopicPartition, int]":
        """Report the gaps before a fetch, and return the offsets to commit after submitting it."""
        consumer = self._consumer
        offsets: dict[TopicPartition, int] = {}
        jumps: dict[TopicPartition, tuple[int, int]] = {}
        for partition in sorted(consumer.assignment()):
            if partition not in self._expected:
                self._expected[partition] = await consumer.committed(partition)
            expected, records = self._expected[partition], batches.get(partition)
            first = records[0].offset if records else await consumer.position(partition)
            if records or first != expected:
                offsets[partition] = records[-1].offset + 1 if records else first
            if expected is not None and first != expected:
                jumps[partition] = expected, first
        if jumps:
            self._report(jumps, await consumer.beginning_offsets(list(jumps)))
        self._expected.update(offsets)
        return offsets

    def _report(
        self,
        jumps: "Mapping[TopicPartition, tuple[int, int]]",
        oldest: "Mapping[TopicPartition, int]",
    ) -> None:
        ranges, count = [], 0
        for partition, (expected, first) in jumps.items():
            name = f"{partition.topic}/{partition.partition}"
            # Compaction and transaction markers also skip offsets, but only within the log.
            end = min(first, oldest[partition])
            if end > expected:
                ranges.append(f"{name} offsets {expected} to {end - 1}")
                count += end - expected
            elif first == oldest[partition] < expected:
                self._context.report_gap(
                    f"{name} no longer has offset {expected}, so it was truncated or recreated; "
                    f"reading starts again at offset {first}"
                )
        if ranges:
            message = f"Kafka deleted {count} messages before they were read: {', '.join(ranges)}"
            self._context.report_gap(message, count)

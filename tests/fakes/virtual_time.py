"""A clock that advances only when the code under test sleeps."""

from molecule.api.http.retry import RetryTiming


class VirtualTime:
    """Simulated seconds since the start of the test."""

    def __init__(self) -> None:
        self.now_s = 0.0

    async def pause(self, seconds: float) -> None:
        self.now_s += seconds

    def retry_timing(self, repeat_s: float = 0.1) -> RetryTiming:
        return RetryTiming(now_s=lambda: self.now_s, pause_s=self.pause, repeat_s=repeat_s)

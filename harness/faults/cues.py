"""What a system under test can ask of the timing of its faults."""

import trio


class Cues:
    """By default, faults follow their plan alone."""

    quiet_until = 0.0
    """The end of a period without faults. Call `waiting.notify` after changing it."""

    def is_quiet(self) -> bool:
        """Return whether all faults must be healed now."""
        return trio.current_time() < self.quiet_until

    async def wait_busy(self) -> None:
        """Wait until the system has work that a fault can interrupt. A fault starts afterwards."""

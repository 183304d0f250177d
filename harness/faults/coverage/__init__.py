"""The points that a run has seen and tried, and which of them to try next."""

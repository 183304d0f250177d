"""Replicated servers with bugs from public reports, on which the search was not tuned."""

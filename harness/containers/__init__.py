"""Run programs in containers, without an engine and without root."""

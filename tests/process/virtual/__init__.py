"""Tests of the supervisor, and costly whole runs in virtual time."""

"""Tests of `gong.harness.applications`."""

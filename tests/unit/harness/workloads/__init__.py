"""Unit tests of `gong.harness.workloads`."""

"""Tests of ordinary classes as models."""

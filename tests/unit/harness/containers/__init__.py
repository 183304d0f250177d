"""Tests of containers and their images."""

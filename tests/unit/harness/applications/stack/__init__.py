"""The tests of applications that consist of services."""

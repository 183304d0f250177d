"""The README and the manual agree with the code."""

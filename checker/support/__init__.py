"""Small, independent modules that several parts of the checker use. None of them decides anything."""

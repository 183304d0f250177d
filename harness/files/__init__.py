"""Watch and read files that other programs write, and that may be damaged or cut short."""

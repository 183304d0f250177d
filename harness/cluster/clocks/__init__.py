"""Clock faults: gong sets the `offsets`, and servers preload the library in `native`."""

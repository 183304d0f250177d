"""When a step happens: the sources of events, behind one interface."""

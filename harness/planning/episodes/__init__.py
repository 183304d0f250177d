"""The planners, which put faults in order. Each kind of system has one."""

"""What a step does to processes, links, disks, clocks and calls."""

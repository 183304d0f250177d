"""Turn a Compose file into the roles of a stack. Read `translation` first."""

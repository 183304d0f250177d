"""Wait for tasks and processes, share results among them, and end them in an orderly way."""

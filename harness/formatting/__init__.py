"""Turn values into text or JSON that is safe to show and to store."""

"""Parts of spaxos, each by itself."""

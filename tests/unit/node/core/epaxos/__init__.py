"""Parts of EPaxos, each by itself."""

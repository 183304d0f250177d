"""gong's own replicas: a local cluster, its workload, its administration and its benchmark."""

"""Our own cluster on Kubernetes.

A node is a bare pod that never restarts, so that a real crash stays visible, behind a Service that gives it a fixed
address. A second container keeps the pod's network while the node is off: without a pod, the Service would refuse
connections that should get no answer. Starting a node replaces its pod, which mounts its volume again.
"""

"""The canary of a DynamoDB endpoint: its plan of probes, its driver, its cost and its IAM policy."""

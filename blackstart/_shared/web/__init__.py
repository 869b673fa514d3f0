"""The HTTP client of everything but the DynamoDB load, which has a faster one in :mod:`loadgen.dynamodb.client`."""

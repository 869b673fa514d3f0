"""What a client of any DynamoDB endpoint needs: AWS's profiles, request signing and the partition hash."""

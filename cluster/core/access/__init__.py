"""Access control and key management: IAM policies, the directory of users and keys, and encrypted data keys."""

"""Checkers that need evidence from Blackstart's own database."""

"""Blackstart's own database as a system under test."""

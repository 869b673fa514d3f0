"""Report figures that only Blackstart's own database has."""

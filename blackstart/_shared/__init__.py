"""Libraries that both the platform and the database use. Not a public interface, and they import neither."""

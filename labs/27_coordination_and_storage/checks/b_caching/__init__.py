"""The public checks of lab 27b: caching."""

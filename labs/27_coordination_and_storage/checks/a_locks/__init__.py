"""The public checks of lab 27a: locks."""

"""The public checks of lab 27, with a subpackage for each notebook."""

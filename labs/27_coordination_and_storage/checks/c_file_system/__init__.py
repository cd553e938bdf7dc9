"""The public checks of lab 27c: a distributed file system."""

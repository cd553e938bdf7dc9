"""The demonstrations and charts of lab 26. You do not need to read this code."""

"""The bank of "find the failing schedule" questions: protocol models, their changes and their keys."""

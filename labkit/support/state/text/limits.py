"""The size limits for values that reports, diagrams and the debugger display."""

# Lengths in characters
VALUE_MAX = 64  # the default limit for a value
MESSAGE_MAX = 140  # the default limit for a message between nodes
SHORT_MAX = 24  # a value up to this length counts as short
FIELD_MIN = 12
"""A field or an item is omitted rather than shortened below this length."""
COMMA_WIDTH = len(", ")
UNLIMITED = 1 << 30

LEVELS_MAX = 100
"""The deepest level of nesting that is formatted."""

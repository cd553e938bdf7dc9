"""Run checks on the learner's program, and replay or debug their failures. Start with ``check``."""

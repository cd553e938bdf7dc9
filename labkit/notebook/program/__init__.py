"""The learner's program: record executed cells, read a project's file, and save answers."""

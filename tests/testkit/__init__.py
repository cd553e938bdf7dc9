"""Test courses, oracles, fixtures and tools that several folders of tests share."""

"""The course on disk: its folder, its labs and their prerequisites, and the cells of its notebooks."""

"""Tools for lab authors: build and execute notebooks, and test checks with right and wrong answers.

- A *right answer* is a sample that must pass the checks. A *wrong answer* must fail those that it names.
- A *design* is one of a lab's correct programs. A project keeps them in its ``programs/`` folder.
- A *bug* is a project's wrong answer, stored as an edit of a design.
- A *variant* is a design with harmless changes, which the checks must accept.
- A *mutant* is a program with one small, generated change, such as ``>=`` for ``>``.
- A *soak test* runs the checks on right answers under many seeds, to find checks that are too strict.

See ``grading.content`` for the other terms. Read ``build`` and ``answers`` first. The modules, by subject:

- Building a lab: ``build``, ``revisions``, ``conflicts``, ``new``.
- Finding its author's mistakes: ``validation``, ``dependencies``.
- Executing its notebooks: ``execute``, ``kernel_setup``, ``batch_kernel``, ``claims``, ``misleading``.
- Generated pages: ``course_map``, ``counts``, ``reference``.
- Notes and tours: ``notes``, ``scripted_run``, ``tours``.
- Reading sample answers: ``answers``, ``programs``, ``bugs``, ``edits``, ``stored``.
- Running the checks on them: ``answer_runs``, ``attempt``, ``kill_matrix``, ``project_command``.
- Soak tests: ``soak``, ``project_soak``, ``soak_inputs``, ``variants``, ``rewrites``.
- Mutants: ``mutants``, ``mutant_records``, ``mutation_operators``, ``saves_and_sends``, ``source_spans``.
- Measuring failure reports: ``excerpt_quality``, ``faulty_steps``.
"""

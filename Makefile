# `make lab` opens the course, and `make test` runs the tests.
# You need Python 3.14 or newer and make. The first run creates .venv and installs the
# versions pinned in constraints.txt. After that, everything works offline.

VENV := .venv
PY := $(VENV)/bin/python
INSTALL := $(PY) .ci/install.py
SETUP := pyproject.toml constraints.txt
# .ci/lint_labs.py checks the format of the labs.
FORMATTED := labkit grading docs tests .ci datasets --config 'format.exclude=["grading/labs/**", "*.md"]'
LINT := $(PY) -m ruff check && $(PY) -m ruff format --check $(FORMATTED) && $(PY) -m mypy && $(PY) .ci/lint_labs.py
LAB_ARGS ?=
HUB_ARGS ?=
TEST_ARGS ?=
SOAK_ARGS ?=
LABS ?=
REPOSITORY ?=
WORKERS ?= auto
PYTHONS := $(PYTHON) python3.14 python3 python3.15
VENV_315 := build/venv3.15
ON_ALL_CORES := -n $(WORKERS) --dist loadgroup
# pytest's exit status 5 means that this stage has no test left to run. 2 is an interruption, 4 a wrong option.
STAGE = $(PY) -m pytest -m "$(1)" --durations=15 $(2) $(TEST_ARGS) && ran=1 || \
	case $$? in 5) ;; 2 | 4) exit 2 ;; *) ran=1 failed=1 ;; esac
# Every stage runs even if an earlier one fails. The browser stage opens the notebooks that the first one
# executed. Tests that start Ray run one at a time, because they depend on real time.
STAGES = ran=; $(call STAGE,not ray and not browser,$(1) $(ON_ALL_CORES)); \
	$(call STAGE,browser and not ray,$(1) $(ON_ALL_CORES)); \
	$(call STAGE,ray,$(1)); \
	[ -n "$${ran}$(PASSED)" ] || { echo "No test was selected." >&2; failed=1; }

export RAY_USAGE_STATS_ENABLED := 0
# Many images set this, and then each of the tests' processes compiles the same modules.
unexport PYTHONDONTWRITEBYTECODE
# Use this environment's kernel even if the home directory has one with the same name.
export JUPYTER_PREFER_ENV_PATH := 1
# PASSED=FILE: record passing tests in FILE, and skip the tests that it already lists.
export LABKIT_PASSED := $(PASSED)

.PHONY: lab demo hub test test-3.15 hub-test windows-test check-all check-lab lint bench soak build site clean
.DELETE_ON_ERROR:

# Open this clone's labs in JupyterLab. LAB_ARGS is passed to JupyterLab.
lab: $(VENV)/lab
	$(PY) -m labkit lab . $(LAB_ARGS)

# Run lab 00's demo in the terminal: real processes, a SIGKILL, a partition and a failing check.
demo: $(VENV)/lab
	$(PY) -m labkit demo

# As root: install a JupyterHub for a class and start it (docs/hub.md). HUB_ARGS is passed to `hub start`.
hub: $(VENV)/dev
	$(PY) -m grading hub start $(HUB_ARGS)

# The unit tests, some labs' reference solutions, and one wrong answer to each exercise of labs 01 to 09.
test: $(VENV)/dev
	$(PY) -m pytest -m "not slow and not browser" $(ON_ALL_CORES) $(TEST_ARGS)

# The kit's quick tests on Python 3.15, which has no Ray. PASSED is ignored, as it lists passes on 3.14.
test-3.15: export LABKIT_PASSED :=
test-3.15:
	@command -v python3.15 >/dev/null || { echo "python3.15 is not on PATH. Install it first." >&2; exit 1; }
	$(MAKE) --no-print-directory VENV=$(VENV_315) PYTHONS=python3.15 $(VENV_315)/dev
	$(VENV_315)/bin/python -m pytest labkit tests/labkit tests/conformance tests/conformance_hosts \
	  -m "not slow and not browser and not ray" $(ON_ALL_CORES) $(TEST_ARGS)

# As root: three students use a freshly installed hub in Chromium. One shard has a shorter version.
hub-test: export LABKIT_HUB_FULL := 1
hub-test: $(VENV)/dev
	$(PY) -m pytest tests/grading/hub --durations=5 $(TEST_ARGS)

# The student's path and the cluster tests with Windows' Python under Wine (docs/machines.md). Not in check-all.
windows-test: $(VENV)/dev
	.ci/windows

# Run lint, the tests of `make test`, and one shard of the other tests: SHARD=N, or else the one that
# .ci/shard names. FULL=1 runs all shards, and QUICK=0 nothing but the shard (docs/contributing.md).
check-all: export SHARD := $(SHARD)
check-all: export FULL := $(FULL)
check-all: $(VENV)/site
	@shard=$$($(PY) -m tests.testkit.shards) || exit 2; echo "Shard: $$shard"; \
	failed=0; options=--shard=$$shard; \
	if [ "$(QUICK)" = 0 ]; then options="$$options --no-quick"; else $(LINT) || failed=1; fi; \
	$(call STAGES,$$options); exit $$failed

# Run all tests of one lab, from every shard: make check-lab LAB=25
check-lab: $(VENV)/dev
	@failed=0; $(call STAGES,--lab="$(LAB)"); exit $$failed

lint: $(VENV)/dev
	$(LINT)

bench: $(VENV)/dev
	@failed=0; for script in tests/benchmarks/*.py; do echo "== $$script"; $(PY) "$$script" || failed=1; done; \
	exit $$failed

# Run the right answers of LAB under many seeds. SOAK_ARGS is passed to `soak`.
soak: $(VENV)/dev
	$(PY) -m grading soak $(LAB) $(SOAK_ARGS)

build: $(VENV)/dev
	$(PY) -m grading build

# Build the website in build/site (docs/website.md). LABS="00 01" includes only those labs.
# REPOSITORY=https://... is the address from which readers get the course.
site: $(VENV)/site
	$(PY) -m docs.website $(if $(REPOSITORY),--repository "$$REPOSITORY" )$(LABS)

clean:
	rm -rf $(VENV) build *.egg-info

# Create the environment with the first of PYTHONS that is new enough. Only 3.14 has Ray.
$(PY):
	@for python in $(PYTHONS); do \
	  "$$python" -c 'import sys; sys.exit(sys.version_info < (3, 14))' 2>/dev/null || continue; \
	  echo "Creating $(VENV) with $$("$$python" --version)"; \
	  "$$python" -m venv $(VENV) && exit 0; \
	  rm -rf $(VENV); \
	  echo "$$python could not create $(VENV). On Debian and Ubuntu, run: apt install python3-venv" >&2; exit 1; \
	done; \
	echo "No Python 3.14 or newer was found on PATH. Install one, or run: make PYTHON=/path/to/python3" >&2; exit 1

$(VENV)/lab: $(SETUP) | $(PY)
	@echo "Installing the course's dependencies (first run only; this takes a few minutes) ..."
	$(INSTALL) .
	@touch $@

$(VENV)/dev: $(VENV)/lab
	@echo "Installing the test dependencies ..."
	$(INSTALL) '.[dev]'
	@touch $@

$(VENV)/site: $(VENV)/dev
	@echo "Installing the website's generator ..."
	$(INSTALL) '.[site]'
	@touch $@

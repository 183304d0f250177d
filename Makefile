# Two commands need nothing but make and Python >= 3.15 with its module venv: `make demo` and `make test`.

PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
PIP := $(BIN)/python -m pip --disable-pip-version-check
NATIVE := checker/native harness/applications/antithesis/native harness/cluster/native harness/cluster/clocks/native harness/virtual/native history/native node/native
CXX_FILES := $(shell find $(NATIVE) -name '*.[ch]pp')

# Each target installs what it needs when it first runs: gong, and dependency groups from pyproject.toml.
GONG := $(VENV)/.installed
# gong without its native parts, which is enough for the demo. gong.native_parts reads this file.
PURE := $(VENV)/.not-compiled-yet
TEST := $(VENV)/.group-test
LINT := $(VENV)/.group-lint
PACKAGE := $(VENV)/.group-package
DOCS := $(VENV)/.group-docs

PACKAGES := On Debian or Ubuntu, run: sudo apt install g++ python3-dev python3-venv fuse3
CHECK_VERSION := 'import sys; sys.exit(sys.version_info < (3, 15) and \
  "gong needs Python 3.15 or newer, but %s is %s. Run `make clean`, and pass a newer one, as in `make demo PYTHON=python3.15`." \
  % (sys.executable, sys.version.split()[0]))'

# A shell command that succeeds if native parts are installed. make's own functions would miss a build in the same call.
HAS_NATIVE := ls $(VENV)/lib/*/site-packages/gong/*/_native*.so >/dev/null 2>&1

# The first seed comes from the commit's hash, so each commit runs different seeds, reproducibly.
FIRST_SEED ?= $(shell printf '%d' "0x$$(git rev-parse HEAD 2>/dev/null | cut -c1-8 | grep . || echo 0)")
SEEDS ?= 300
RUNTIME_SEEDS ?= 20
PROTOCOLS ?= multipaxos mdl epaxos spaxos object

# `make test-changed` compares with this commit.
BASE ?= main

PROCESS_GROUPS := harness store virtual truth manual browser
SLOW_GROUPS := slow-checker slow-simulator slow-other wheel
# These tests are rules of lint that read every source file, so `make check` runs them instead of `make test`.
TIDY := tests/unit/test_tidy.py

# Tests start a thousand processes, and without cached bytecode each would compile gong again.
unexport PYTHONDONTWRITEBYTECODE

.DEFAULT_GOAL := help
.NOTPARALLEL:  # two runs of pip must not share an environment
.PHONY: help venv install native stubs demo test test-medium test-changed test-slow test-all simulate check format docs dist clean
.PHONY: $(addprefix test-,$(PROCESS_GROUPS) $(SLOW_GROUPS))

help:
	@echo "make demo      run five replicas, kill their leader repeatedly, and check the history"
	@echo "make test      compile the native parts, and run the fast tests"
	@echo "make test-changed  run the fast and medium tests of the folders that have changed since BASE=$(BASE)"
	@echo "make test-medium   run the medium tests, which CI runs for every commit too"
	@echo "make native    only compile the native parts, or try again after a compiler was installed"
	@echo "make test-slow run the slow tests, and those with real servers or a browser"
	@echo "make test-all  run every test"
	@echo "make test-NAME run one group of those tests: $(PROCESS_GROUPS) $(SLOW_GROUPS)"
	@echo "make simulate  run new simulator seeds: SEEDS=$(SEEDS) RUNTIME_SEEDS=$(RUNTIME_SEEDS) from FIRST_SEED, PROTOCOLS"
	@echo "make check     check formatting, lint, types and import layers"
	@echo "make format    rewrite files in the project's format"
	@echo "make docs      build the manual into build/site"
	@echo "make dist      build an sdist and a manylinux wheel into dist"
	@echo "make install   install gong and all development tools into $(VENV)"
	@echo "make stubs     tell Pyright about new modules; the targets that use gong do that too"

install: $(GONG) $(TEST) $(LINT) $(PACKAGE) $(DOCS)

native: | venv
	@$(BIN)/python -m gong.native_parts >/dev/null 2>&1 || rm -f $(GONG)
	@$(MAKE) --silent $(GONG)

# The demo does not wait for the compiler. Once a checkout has been built, though, its native parts are kept up to date.
demo:
	@if [ -e $(GONG) ] || $(HAS_NATIVE); then $(MAKE) --silent $(GONG); else $(MAKE) --silent $(PURE); fi
	@$(BIN)/gong run --nodes 5 --clients 20 --rate 400 --time-limit 20 --faults kill-leader --fault-interval 3 --verbose

# With `--dist loadfile`, xdist would count all of a worker's tests again after each one.
test: $(GONG) $(TEST)
	@$(BIN)/pytest -q -n auto --dist worksteal --group=fast --ignore $(TIDY)

test-medium: $(GONG) $(TEST)
	@$(BIN)/pytest -q -n auto --dist worksteal --group=medium --ignore $(TIDY)

test-changed: $(GONG) $(TEST)
	@$(BIN)/python -m tests.support.changed $(BASE)

test-all: test test-medium test-slow
	@$(BIN)/pytest -q $(TIDY)

# Tests that start processes of their own mostly wait for them, so there are more workers than CPUs.
test-slow: $(GONG) $(TEST) $(PACKAGE)
	@$(BIN)/pytest -q -n auto --dist loadfile -m "slow and not process and not browser"
	@$(BIN)/pytest -q -n 4 --dist worksteal -m "process or browser"

# The groups that tests/support/groups.py defines, and that .ci/run runs.
$(PROCESS_GROUPS:%=test-%): test-%: $(GONG) $(TEST)
	@$(BIN)/pytest -q -n 4 --dist worksteal --durations 10 --group=$*

$(SLOW_GROUPS:%=test-%): test-%: $(GONG) $(TEST) $(PACKAGE)
	@$(BIN)/pytest -q -n auto --dist loadfile --durations 10 --group=$*

# Runs the same number of seeds for each protocol.
simulate: $(GONG)
	@for protocol in $(PROTOCOLS); do \
	  $(BIN)/gong simulate --protocol $$protocol --floor core \
	    --seeds $(FIRST_SEED):$$(($(FIRST_SEED) + $(SEEDS))) || exit; \
	  [ $(RUNTIME_SEEDS) -eq 0 ] || $(BIN)/gong simulate --protocol $$protocol --floor runtime \
	    --seeds $(FIRST_SEED):$$(($(FIRST_SEED) + $(RUNTIME_SEEDS))) || exit; \
	done

# mypy reads the test and docs groups too, because gong has plugins for pytest and Griffe.
check: $(GONG) $(LINT) $(TEST) $(DOCS)
	@$(BIN)/clang-format --dry-run --Werror $(CXX_FILES)
	@$(BIN)/ruff format --check .
	@$(BIN)/ruff check .
	@$(BIN)/mypy
	@$(BIN)/lint-imports
	@$(BIN)/pytest -q $(TIDY)
	@! command -v c++ >/dev/null || $(BIN)/python -m gong.native_parts

format: $(LINT)
	@$(BIN)/clang-format -i $(CXX_FILES)
	@$(BIN)/ruff format .
	@$(BIN)/ruff check --fix .

docs: $(DOCS)
	@$(BIN)/python docs/tools/site_pages.py
	@$(BIN)/zensical build --clean --strict

# The wheel is built from the sdist, which shows that the sdist is complete. auditwheel rejects a wheel without C++ modules.
dist: $(PACKAGE)
	@rm -rf dist build/dist && mkdir -p dist build
	@$(BIN)/python -m build --outdir build/dist -Cwheel.py-api=cp315 >build/dist.log 2>&1 && \
	  PATH="$(abspath $(BIN)):$$PATH" auditwheel repair --wheel-dir dist build/dist/*.whl >>build/dist.log 2>&1 || \
	  { tail -n 50 build/dist.log; exit 1; }
	@mv build/dist/*.tar.gz dist && ls dist/*

stubs: | venv
	@$(BIN)/python src/editor_stubs.py build/stubs

clean:
	rm -rf $(VENV) build dist .mypy_cache .ruff_cache .pytest_cache .import_linter_cache .hypothesis

# Creates the environment, or completes one that lacks pip. Debian leaves such an environment behind if python3-venv is
# missing, and that has no `activate` either. An environment from uv may have another Python, which it keeps.
venv:
	@if $(BIN)/python -c 'import pip' 2>/dev/null; then \
	  $(BIN)/python -c $(CHECK_VERSION); \
	elif [ ! -e $(BIN)/activate ]; then \
	  command -v $(PYTHON) >/dev/null || { echo "$(PYTHON) is missing. $(PACKAGES)" >&2; exit 1; }; \
	  $(PYTHON) -c $(CHECK_VERSION) || exit; \
	  $(PYTHON) -c 'import ensurepip' 2>/dev/null || { echo "$(PYTHON) cannot create a virtual environment. $(PACKAGES)" >&2; exit 1; }; \
	  echo "Creating $(VENV)"; \
	  rm -f $(BIN)/python $(BIN)/python3*; \
	  $(PYTHON) -m venv $(VENV); \
	elif [ -x $(BIN)/python ]; then \
	  $(BIN)/python -c $(CHECK_VERSION) || exit; \
	  echo "Adding pip to $(VENV)"; \
	  $(BIN)/python -m ensurepip --default-pip >/dev/null 2>&1 || \
	    { command -v uv >/dev/null && uv pip install --quiet --python $(BIN)/python pip; } || \
	    { echo "$(BIN)/python -m ensurepip has failed. $(PACKAGES)" >&2; exit 1; }; \
	else \
	  echo "The Python of $(VENV) no longer exists. Run 'make clean', and try again." >&2; exit 1; \
	fi

# pip shows the compiler's progress only in its verbose output, so that goes to a log and the loop prints the steps.
# pip begins on one core, which leaves another to compile gong's bytecode.
# The folders are prerequisites too, so that removing a source file also causes a rebuild.
$(GONG): pyproject.toml CMakeLists.txt $(shell find cmake $(NATIVE)) | venv stubs
	@echo "Installing gong and compiling its C++ modules (two to three minutes on two cores; log: build/install.log)"
	@mkdir -p build && rm -f $@
	@! $(HAS_NATIVE) || export GONG_KEEP_NATIVE=1; \
	  { $(PIP) install --verbose --editable . 2>&1 && touch $@ && rm -f $(PURE); } | tee build/install.log | \
	  { $(BIN)/python -m compileall -q src/gong/*/; while read -r first rest; do case "$$first $$rest" in \
	    \[*\]\ Building*) unit=$${rest#*CMakeFiles/}; echo "  $$first compiled $${unit%%.dir/*}";; \
	    \[*\]\ Linking*) echo "  $$first linked $${rest##* }";; \
	    "Installing collected"*) echo "  installing Python packages";; \
	  esac; done; }
	@test -e $@ || { tail -n 40 build/install.log; exit 1; }
	@$(BIN)/python -m gong.native_parts || { \
	  echo "gong runs without these parts, but is slower or lacks features. See build/install.log."; \
	  echo "$(PACKAGES) && make native"; }

# The demo imports only a part of what is installed, so pip does not compile the bytecode of all of it.
$(PURE): pyproject.toml | venv
	@echo "Installing gong without its C++ modules"
	@$(PIP) install --quiet --no-compile --editable . --config-settings wheel.cmake=false
	@pwd >$@

$(VENV)/.group-%: pyproject.toml | venv
	@echo "Installing the $* tools"
	@$(PIP) install --quiet --group=$*
	@touch $@

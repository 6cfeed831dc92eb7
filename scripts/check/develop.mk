# Targets for developers: test groups, simulations, fuzzers, benchmarks and formatting. The Makefile includes this file.

FUZZ_SECONDS ?= 60
TIDY_CHECKS  ?= clang-analyzer-*,bugprone-*,performance-*,-bugprone-easily-swappable-parameters,-bugprone-assignment-in-if-condition,-bugprone-reserved-identifier,-clang-analyzer-security.insecureAPI.DeprecatedOrUnsafeBufferHandling

# $(call unless-help,PREREQUISITES): ARGS=--help need not wait for a build.
unless-help = $(if $(filter --help,$(ARGS)),,$(1))

C_FILES = $(sort $(shell find src include tests -name '*.[ch]'))
GOLD := $(shell command -v ld.gold)
CLANG_FORMAT := clang-format-22

.PHONY: test-long test-for unit cluster-test sim soak mutants tsan-test fuzz fuzzers bench bench-peers benchmarks lint lint-files tidy fmt fmt-check

test-long: ## run the tests that take hours; PART=NAME runs one part, and PART=--help lists the parts
	@BUILD=$(BUILD) scripts/check/test-long.sh $(PART)

# There are hundreds of unit tests, and gold links each in less than half the time of the default linker.
$(TESTS): BASE_LDFLAGS += $(if $(GOLD),-fuse-ld=gold)

unit: $(foreach t,$(TESTS),$(if $(T),$(if $(findstring $(T),$(notdir $(t))),$(t)),$(t))) ## build and run the unit tests in MODE; T=WORD selects tests by name
	@scripts/run-tests.sh --build $(BUILD) --mode $(MODE) --match '$(T)' unit

test-for: ## run the tests that guard FILE="PATH...", or without FILE the uncommitted changes; ARGS=--list only names them
	@scripts/check/test-for.sh --build $(BUILD) --mode $(MODE) $(ARGS) $(FILE)

cluster-test: all $(TOOLS) ## run the tests that start real nodes; T=WORD selects tests by name
	@scripts/run-tests.sh --build $(BUILD) --mode $(MODE) --match '$(T)' cluster

sim: $(OUT)/kvsim ## simulate 1,000 clusters, one per seed; SIM="--seeds 50 --nodes 9" passes other options to kvsim
	@$(OUT)/kvsim $(or $(SIM),--seeds 1000 --nodes 0 --quiet)

soak: $(OUT)/kvsim ## run simulations until one fails or you interrupt them
	@$(OUT)/kvsim --seed $(or $(SEED),$(shell date +%s)000) --forever --nodes 0 --seconds 62 --quiet $(SIM)

.PHONY: cycles
cycles: $(call unless-help,$(call obj-of,$(call src-of,server/node server/acceptor client gate))) ## fail if a call cycle of the node, libkv or the gateway has grown; takes ARGS=--help
	@scripts/check/check-cycles.py $(ARGS) $(OBJ)

.PHONY: coverage
coverage: ## report the lines that the unit tests, the simulations and some cluster tests run; T=WORD selects tests by name
	@scripts/check/coverage.sh $(BUILD) '$(T)'

.PHONY: chaos
$(OUT)/tests/cluster/chaos_check: $(LIBSIM) $(LIBPURE)

chaos: $(call unless-help,all $(OUT)/tests/cluster/chaos_check) ## check the guarantees on real nodes under random faults for MINUTES (3); takes SEED, and ARGS=--help
	@scripts/chaos.sh --build $(OUT) $(if $(MINUTES),--minutes $(MINUTES)) $(if $(SEED),--seed $(SEED)) $(ARGS)

.PHONY: spec
spec: ## check the models of consensus exhaustively, within small bounds; takes ARGS=--help
	@$(call unless-help,scripts/deps.sh --spec)
	@tests/spec/check.sh $(ARGS)

.PHONY: costs
$(OUT)/tests/sim/costs: $(LIBSIM) $(LIBPURE)

costs: $(call unless-help,$(OUT)/kvd $(OUT)/kvgate $(OUT)/tests/sim/costs) ## count the messages, writes and instructions of each operation; takes ARGS=--help
	@scripts/deps.sh --costs
	@scripts/costs/main.py $(OUT) $(ARGS)

.PHONY: manual site
manual: $(addprefix $(OUT)/,kvd kvgate kvdns kvcli kvcerts) ## write the manual's lists of options, Redis commands and metrics from the programs
	@scripts/manual/generate.py $(OUT)

site: playground ## build a web site with the first lesson, the manual, the playground and the assignments' editor, in build/site/
	@scripts/deps.sh --site
	@$(MAKE) editor-files lesson-files
	@rm -rf $(BUILD)/site
	@scripts/manual/publish.py $(BUILD)/playground $(BUILD)/site
	@echo "Serve $(BUILD)/site/ with any web server, for example: python3 -m http.server --bind 127.0.0.1 -d $(BUILD)/site"

mutants: ## check that the simulator finds every planted bug, and record the seeds that do
	@KV_BIN=$(OUT) tests/sim/planted_bugs_test.sh --record

tsan-test: ## run the threaded unit tests and a small cluster under load with ThreadSanitizer
	@$(MAKE) MODE=tsan all $(patsubst $(OUT)/%,$(BUILD)/tsan/%,$(filter $(TEST_DIR)/uv_% $(TEST_DIR)/store_%,$(TESTS)))
	@scripts/run-tests.sh --build $(BUILD) --mode tsan --match uv_ unit
	@scripts/run-tests.sh --build $(BUILD) --mode tsan --match store_ unit
	@scripts/run-tests.sh --build $(BUILD) --mode tsan --match tsan cluster

fuzz: ## build the fuzzers with clang and run each for FUZZ_SECONDS (60); T=WORD selects fuzzers by name
	@FUZZ_SECONDS=$(FUZZ_SECONDS) scripts/run-tests.sh --build $(BUILD) --match '$(T)' fuzz

fuzzers: $(FUZZERS)

bench: $(call unless-help,all) ## benchmark a temporary five-node cluster; ARGS=--help lists the suites
	@scripts/bench.sh $(OUT) $(ARGS)

bench-peers: $(call unless-help,all) ## run the same benchmark on Redis, Redis Cluster and etcd, if they are installed; takes ARGS
	@scripts/bench.sh peers $(OUT) $(ARGS)

benchmarks: $(call unless-help,all) ## measure every table of docs/benchmarks.md and README.md again, in about 90 minutes; takes ARGS=--help
	@scripts/bench.sh publish $(OUT) --dir $(BUILD) --results $(BUILD)/benchmarks.json $(ARGS)

# The second make sees the packages that the first one has installed.
lint: ## run clang-tidy, flake8 and mypy on the files added after 0.3.0; T=WORD selects files by path
	@scripts/deps.sh --lint
	@$(MAKE) lint-files
	@$(if $(T),,scripts/run-tests.sh --build $(BUILD) lint)

lint-files: $(GEN_HDR)
	@scripts/check/lint.sh --match '$(T)' -- $(BASE_CPPFLAGS) $(CPPFLAGS) -I$(GEN) $(EDIT_CPPFLAGS) $(LUA_CPPFLAGS) $(ROCKSDB_CPPFLAGS)

tidy: $(GEN_HDR) ## run clang-tidy on all sources, including the files that lint skips
	@printf '%s\n' $(filter %.c,$(ALL_SRC)) | xargs -I{} -P 2 clang-tidy-22 --quiet --warnings-as-errors='*' \
	    --checks='-*,$(TIDY_CHECKS)' {} --header-filter= -- -std=gnu23 -D__builtin_c23_va_start=__builtin_va_start \
	    $(BASE_CPPFLAGS) $(CPPFLAGS) -I$(GEN) $(EDIT_CPPFLAGS) $(LUA_CPPFLAGS) $(ROCKSDB_CPPFLAGS)

# A dry run prints each file's real command, including the flags that only some files get.
.PHONY: compile_commands.json
compile_commands.json: $(GEN_HDR) ## write the compilation database for clangd and other tools
	@$(MAKE) --dry-run --always-make STRING_CFLAGS= CCACHE= $(call obj-of,$(filter %.c,$(C_FILES))) | \
	    awk -v directory=$(call quote,$(CURDIR)) -f scripts/check/compile-commands.awk > $@

fmt: ## format all C sources with clang-format 22
	@$(CLANG_FORMAT) -i $(C_FILES)

fmt-check: ## fail if a C source is not formatted
	@scripts/check/cached-lint.py --input .clang-format --batch 50 $(C_FILES) -- $(CLANG_FORMAT) --style=file:.clang-format --dry-run --Werror {}

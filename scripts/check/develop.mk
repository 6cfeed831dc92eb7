# Targets for developers: test groups, simulations, fuzzers, benchmarks and formatting. The Makefile includes this file.

FUZZ_SECONDS ?= 60
TIDY_CHECKS  ?= clang-analyzer-*,bugprone-*,performance-*,-bugprone-easily-swappable-parameters,-bugprone-assignment-in-if-condition,-bugprone-reserved-identifier,-clang-analyzer-security.insecureAPI.DeprecatedOrUnsafeBufferHandling

C_FILES = $(sort $(shell find src include tests -name '*.[ch]'))
CLANG_FORMAT := $(or $(shell command -v clang-format-14),clang-format)

.PHONY: test-long unit cluster-test sim soak mutants tsan-test fuzz fuzzers bench bench-peers tidy fmt fmt-check

test-long: all $(TOOLS) ## what takes hours: hostile input by the hundred thousand, purging, an upgrade from the first release, the ring that grows under load, ten minutes of following, four of five nodes killed with a million keys, fuzzers for ten minutes each, long simulations, all rounds under a sanitizer
	@for t in hostile purge grow follow return cable last_node; do KV_LONG=1 KV_HOSTILE=100000 scripts/run-tests.sh --build $(BUILD) --match $$t cluster || exit; done
	@KV_RELEASE=3e7f7cb scripts/run-tests.sh --build $(BUILD) --match upgrade cluster
	@KV_LONG=1 scripts/run-tests.sh --build $(BUILD) sim
	@$(MAKE) MODE=release unit
	@$(MAKE) MODE=asan all tests
	@scripts/run-tests.sh --build $(BUILD) --mode asan --match cli cluster
	@KV_LONG=1 scripts/run-tests.sh --build $(BUILD) --mode asan unit
	@FUZZ_SECONDS=600 scripts/run-tests.sh --build $(BUILD) fuzz

unit: $(foreach t,$(TESTS),$(if $(T),$(if $(findstring $(T),$(notdir $(t))),$(t)),$(t))) ## build and run the unit tests in MODE; T=WORD picks some
	@scripts/run-tests.sh --build $(BUILD) --mode $(MODE) --match '$(T)' unit

cluster-test: all $(TOOLS) ## run the tests that start real nodes; T=WORD picks some
	@scripts/run-tests.sh --build $(BUILD) --mode $(MODE) --match '$(T)' cluster

sim: $(OUT)/kvsim ## a thousand simulated clusters, each from its seed; SIM="--seeds 50 --nodes 9" says otherwise
	@$(OUT)/kvsim $(or $(SIM),--seeds 1000 --nodes 0 --quiet)

soak: $(OUT)/kvsim ## simulated clusters until one fails or you stop it
	@$(OUT)/kvsim --seed $(or $(SEED),$(shell date +%s)000) --forever --nodes 0 --seconds 62 --quiet $(SIM)

mutants: ## plant bugs, one after the other, and count the seeds until the simulator finds each
	@$(MAKE) MODE=mutants $(BUILD)/mutants/kvsim
	@$(BUILD)/mutants/kvsim mutants

tsan-test: ## unit tests of uv/ and store/, and a small cluster under load, with ThreadSanitizer
	@$(MAKE) MODE=tsan all $(patsubst $(OUT)/%,$(BUILD)/tsan/%,$(filter $(TEST_DIR)/uv_% $(TEST_DIR)/store_%,$(TESTS)))
	@scripts/run-tests.sh --build $(BUILD) --mode tsan --match uv_ unit
	@scripts/run-tests.sh --build $(BUILD) --mode tsan --match store_ unit
	@scripts/run-tests.sh --build $(BUILD) --mode tsan --match tsan cluster

fuzz: ## build the fuzzers with clang and run each for FUZZ_SECONDS (60), four at a time; T=WORD picks some
	@FUZZ_SECONDS=$(FUZZ_SECONDS) scripts/run-tests.sh --build $(BUILD) --match '$(T)' fuzz

fuzzers: $(FUZZERS)

bench: all ## measure five nodes of their own; ARGS=--help lists what else, as '--rounds 3 --million'
	@scripts/bench.sh $(OUT) $(ARGS)

bench-peers: all ## the same load on Redis, Redis Cluster and etcd, where installed; ARGS as well
	@scripts/bench-peers.sh $(OUT) $(ARGS)

# One file a run: clang-tidy 14 carries state from file to file and then sees va_lists uninitialised.
tidy: $(GEN_HDR) ## clang-tidy over all sources
	@printf '%s\n' $(filter %.c,$(ALL_SRC)) | xargs -I{} -P 2 clang-tidy --quiet --warnings-as-errors='*' \
	    --checks='-*,$(TIDY_CHECKS)' {} -- -std=gnu11 $(CPPFLAGS) -I$(GEN) $(EDIT_CPPFLAGS) $(LUA_CPPFLAGS)

fmt: ## format all sources (clang-format 14)
	@$(CLANG_FORMAT) -i $(C_FILES)

fmt-check: ## fail when a source is not formatted
	@$(CLANG_FORMAT) --dry-run --Werror $(C_FILES)

# The simulator in a browser: `make playground`. The Makefile includes this file.

PLAYGROUND   := $(BUILD)/playground
WASM_OBJ     := $(BUILD)/wasm
WASM_SOURCES := build/sources
WASM_CC      ?= clang-22

PLAYGROUND_PAGE := $(patsubst src/course/playground/page/%,$(PLAYGROUND)/%,$(wildcard src/course/playground/page/*))
PLAYGROUND_NAVIGATION := $(PLAYGROUND)/navigation.js $(PLAYGROUND)/navigation.css

WASM_SRC := $(call src-of,$(NODE_DIRS) collection round wire course/playground) $(CLIENT_PURE_SRC) $(SIM_SRC)
WASM_LIBRARY_OBJ := $(WASM_OBJ)/lz4/lib/lz4.o $(WASM_OBJ)/protobuf-c/protobuf-c/protobuf-c.o
WASM_GEN_OBJ     := $(GEN_SRC:$(GEN)/%.c=$(WASM_OBJ)/gen/%.o)

# The headers of xxhash, uthash, lz4 and protobuf-c are portable, so the host's copies serve. wasi-libc's are searched first.
WASM_CFLAGS := --target=wasm32-wasi -std=gnu23 -O1 -mbulk-memory -fno-strict-aliasing -D_GNU_SOURCE -DMUTANTS -Isrc -Iinclude -I$(GEN) \
               -include src/course/playground/wasi_compat.h $(DEPS_CPPFLAGS) -idirafter /usr/include
# With the stack below the data, a stack overflow traps instead of corrupting memory.
WASM_LDFLAGS := --target=wasm32-wasi -mexec-model=reactor -Wl,--stack-first,-z,stack-size=2097152,--strip-all \
                -Wl,--export=malloc,--export=playground_record,--export=playground_trace

.PHONY: playground playground-files

# The second make sees the packages and sources that the first one has installed.
playground: ## build the simulator for browsers, as static files in build/playground/
	@scripts/deps.sh --playground
	@$(MAKE) playground-files
	@echo "Serve $(PLAYGROUND)/ with any web server, for example: python3 -m http.server --bind 127.0.0.1 -d $(PLAYGROUND)"

playground-files: $(PLAYGROUND)/kvsim.wasm $(PLAYGROUND)/licenses.txt $(PLAYGROUND)/pages.txt $(PLAYGROUND_PAGE) $(PLAYGROUND_NAVIGATION)

$(PLAYGROUND_PAGE): $(PLAYGROUND)/%: src/course/playground/page/%
	@mkdir -p $(@D)
	$(Q)cp $< $@

$(PLAYGROUND_NAVIGATION): $(PLAYGROUND)/%: src/gate/lab/page/%
	$(Q)install -D -m 644 $< $@

# The navigation links to the pages in this list. The gateway and the site replace the list with their own.
$(PLAYGROUND)/pages.txt:
	@mkdir -p $(@D)
	$(Q)echo playground > $@

# The licences of the libraries in kvsim.wasm require that their notices accompany it.
$(PLAYGROUND)/licenses.txt: $(wildcard LICENSE* $(foreach usr,/usr .deps/usr,$(patsubst %,$(usr)/share/doc/%/copyright,wasi-libc \
        libxxhash-dev uthash-dev))) $(WASM_SOURCES)/lz4/lib/LICENSE $(WASM_SOURCES)/protobuf-c/LICENSE
	@mkdir -p $(@D)
	$(Q)tail -n +1 $^ > $@

$(PLAYGROUND)/kvsim.wasm: $(WASM_SRC:%.c=$(WASM_OBJ)/%.o) $(WASM_GEN_OBJ) $(WASM_LIBRARY_OBJ)
	@mkdir -p $(@D)
	$(call say,LD,$@)
	$(Q)$(WASM_CC) $(WASM_LDFLAGS) -o $@ $^
	$(Q)chmod -x $@

$(WASM_OBJ)/src/%.o: src/%.c src/course/playground/playground.mk | $(GEN_HDR)
	@mkdir -p $(@D)
	$(call say,WASM,$<)
	$(Q)$(CCACHE) $(WASM_CC) $(WASM_CFLAGS) -Wall -Werror=implicit-function-declaration -MMD -MP -c -o $@ $<

$(WASM_GEN_OBJ): $(WASM_OBJ)/gen/%.o: $(GEN)/%.c src/course/playground/playground.mk
	@mkdir -p $(@D)
	$(call say,WASM,$<)
	$(Q)$(CCACHE) $(WASM_CC) $(WASM_CFLAGS) -w -c -o $@ $<

$(WASM_LIBRARY_OBJ): $(WASM_OBJ)/%.o: $(WASM_SOURCES)/%.c src/course/playground/playground.mk
	@mkdir -p $(@D)
	$(call say,WASM,$<)
	$(Q)$(CCACHE) $(WASM_CC) $(WASM_CFLAGS) -w -c -o $@ $<

include src/course/lesson/lesson.mk

-include $(shell find $(WASM_OBJ) -name '*.d' 2>/dev/null)

# The assignments in a browser, which `make site` publishes. The WebAssembly objects are those of playground.mk.

EDITOR_OUT      := $(BUILD)/editor
EDITOR_PACKAGES := build/editor-packages
EDITOR_MODULES  := $(EDITOR_PACKAGES)/node_modules
EDITOR_NPM      := $(EDITOR_MODULES)/.package-lock.json
WASM_AR         ?= llvm-ar-22

EDITOR_ASSIGNMENTS := $(patsubst src/course/%/python/start.py,%,$(wildcard src/course/*/python/start.py))
EDITOR_RUNNERS     := $(EDITOR_ASSIGNMENTS:%=$(EDITOR_OUT)/%.wasm)
EDITOR_STATIC      := $(addprefix $(EDITOR_OUT)/,index.html style.css)
EDITOR_NAVIGATION  := src/gate/lab/page/navigation
EDITOR_SCRIPTS     := $(addprefix $(EDITOR_OUT)/,main.js worker.js)
EDITOR_PYODIDE     := $(addprefix $(EDITOR_OUT)/pyodide/,pyodide.asm.wasm python_stdlib.zip pyodide-lock.json)

wasm-obj-of = $(patsubst %.c,$(WASM_OBJ)/%.o,$(1))
testbed-src = $(if $(findstring testbed = yes,$(file <src/course/$(1)/assignment.ini)),$(sort $(wildcard src/course/testbed/*.c)))
runner-src  = $(sort $(filter-out %/program.c %/escape.c %/process.c,$(call testbed-src,$(1)) $(wildcard $(addprefix src/course/, \
                  harness/*.c bridge/*.c editor/*.c $(1)/adapter*.c $(1)/checks*.c $(1)/bridge.c))))

.PHONY: editor-files
editor-files: $(EDITOR_RUNNERS) $(EDITOR_STATIC) $(EDITOR_SCRIPTS) $(EDITOR_PYODIDE) \
    $(addprefix $(EDITOR_OUT)/,course.json licenses.txt navigation.css pages.txt)

# An adapter can replace a source file only if that file is in an archive.
$(WASM_OBJ)/libgureum.a: $(WASM_GEN_OBJ) $(WASM_LIBRARY_OBJ) \
        $(call wasm-obj-of,$(WASM_SRC) src/app/human.c $(filter-out %/system.c,$(call src-of,sim/explain)))
	$(call say,AR,$@)
	$(Q)rm -f $@ && $(WASM_AR) qcs $@ $^

$(foreach name,$(EDITOR_ASSIGNMENTS),$(eval $(EDITOR_OUT)/$(name).wasm: $(call wasm-obj-of,$(call runner-src,$(name)))))
$(EDITOR_RUNNERS): $(EDITOR_OUT)/%.wasm: $(WASM_OBJ)/libgureum.a src/course/editor/editor.mk
	@mkdir -p $(@D)
	$(call say,LD,$@)
	$(Q)$(WASM_CC) --target=wasm32-wasi -Wl,--stack-first,-z,stack-size=2097152,--strip-all,--fatal-warnings \
	    -Wl,--export-table,--export=__stack_pointer -o $@ $(filter %.o,$^) $(filter %.a,$^) \
	    $$(sed -n 's/^[a-z].*__wrap_\([a-z_]*\)(.*/-Wl,--wrap=\1/p' $(call runner-src,$*))
	$(Q)chmod -x $@

$(EDITOR_NPM): src/course/editor/package.json src/course/editor/package-lock.json
	@mkdir -p $(EDITOR_PACKAGES)
	$(call say,NPM,$(EDITOR_PACKAGES))
	$(Q)cp $^ $(EDITOR_PACKAGES) && cd $(EDITOR_PACKAGES) && npm ci --engine-strict --ignore-scripts --loglevel=error --no-audit --no-fund

$(EDITOR_SCRIPTS): $(EDITOR_OUT)/%: $(wildcard src/course/editor/page/*.js) $(EDITOR_NAVIGATION).js $(EDITOR_NPM)
	$(call say,JS,$@)
	$(Q)NODE_PATH=$(EDITOR_MODULES) $(EDITOR_MODULES)/.bin/esbuild src/course/editor/page/$* --bundle --minify --format=esm \
	    '--external:node:*' --external:ws --log-level=warning --outfile=$@

$(EDITOR_STATIC): $(EDITOR_OUT)/%: src/course/editor/page/%
	$(Q)install -D -m 644 $< $@

$(EDITOR_OUT)/navigation.css: $(EDITOR_NAVIGATION).css
	$(Q)install -D -m 644 $< $@

# The navigation links the pages in this file. scripts/manual/publish.py adds the other pages of the site.
$(EDITOR_OUT)/pages.txt:
	@mkdir -p $(@D)
	$(Q)echo editor > $@

$(EDITOR_PYODIDE): $(EDITOR_OUT)/%: $(EDITOR_NPM)
	$(Q)install -D -m 644 $(EDITOR_MODULES)/$* $@

$(EDITOR_OUT)/course.json: $(wildcard scripts/lab/*.py src/course/*/python/*.py src/course/*/assignment.ini)
	@mkdir -p $(@D)
	$(Q)python3 -B scripts/lab/browser_files.py $@

$(EDITOR_OUT)/licenses.txt: src/course/editor/pyodide-notice.txt $(PLAYGROUND)/licenses.txt $(EDITOR_NPM)
	@mkdir -p $(@D)
	$(Q)tail -n +1 $(filter %.txt,$^) $$(find $(EDITOR_MODULES) -name 'LICENSE*' | sort) > $@

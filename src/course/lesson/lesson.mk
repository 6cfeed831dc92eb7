# The first page of `make site`: the lesson of the gateway's page, on simulated clusters. playground.mk includes this file.

LESSON_OUT     := $(BUILD)/lesson
LESSON_EXPORTS := start run switch cut change_address describe
LESSON_PAGE    := $(wildcard src/course/lesson/page/*.js) src/course/playground/page/simulator.js $(addprefix src/gate/lab/page/, \
                      style.css lesson.css navigation.css api.js beside.js facts.js figures.js growth.js layout.js navigation.js \
                      network.js panel.js price.js reload.js story.js tables.js ways.js words.js)

.PHONY: lesson-files
lesson-files: $(LESSON_OUT)/page/lesson.wasm
	$(Q)cp src/course/lesson/page/index.html $(LESSON_OUT)
	$(Q)cp $(LESSON_PAGE) $(LESSON_OUT)/page

# The linker leaves out the simulator's scenarios and workloads, so this module is smaller than the playground's.
$(LESSON_OUT)/page/lesson.wasm: $(WASM_OBJ)/src/course/lesson/cluster.o $(WASM_OBJ)/src/gate/lab/lookups.o $(WASM_OBJ)/libgureum.a
	@mkdir -p $(@D)
	$(call say,LD,$@)
	$(Q)$(WASM_CC) --target=wasm32-wasi -mexec-model=reactor -Wl,--stack-first,-z,stack-size=2097152,--strip-all \
	    $(LESSON_EXPORTS:%=-Xlinker --export=lesson_%) -o $@ $^
	$(Q)chmod -x $@

# Builds the parts of an assignment that do not depend on the student's file, and prints the compiler's arguments for
# the rest. scripts/lab/build.py runs it as: make -f scripts/lab/course.mk ASSIGNMENT=NAME course-runner
#
# The student's file never appears in a rule, because its path may contain spaces.

include Makefile

COURSE_DIR  := src/course/$(ASSIGNMENT)
ADAPTER_SRC := $(sort $(wildcard $(COURSE_DIR)/adapter*.c))
HARNESS_SRC := $(filter-out %/program.c,$(sort $(wildcard src/course/harness/*.c)))
TESTBED_SRC := $(call testbed-src,$(ASSIGNMENT))
CHECKS_SRC  := $(sort $(wildcard $(COURSE_DIR)/checks*.c)) $(filter-out %/bridge.c,$(TESTBED_SRC))

# The adapter and the checks own the buffers that the student's code writes to, so they need the sanitizers as well.
# The simulator's archives stay as they are, and keep their speed.
COURSE_SANITIZE := -fsanitize=address,undefined -fno-sanitize-recover=all
SANITIZED_OBJ   := $(OUT)/course
RUNNER_OBJ  := $(patsubst %.c,$(SANITIZED_OBJ)/%.o,$(HARNESS_SRC) $(ADAPTER_SRC) $(CHECKS_SRC))
# The grader takes only these parts of libcmd.a, because the rest does not compile on a system that is too old for nodes.
LIBEXPLAIN  := $(OUT)/libexplain.a
RUNNER_LIBS := $(LIBEXPLAIN) $(LIBSIM) $(LIBPURE) $(LIBWIRE) $(LIBCORE)

PROGRAM_OBJ  := $(call obj-of,src/course/harness/program.c $(ADAPTER_SRC))
PROGRAM_LIBS := $(LIBGATE) $(LIBCMD) $(LIBUV) $(LIBTLS) $(LIBSTORE) $(LIBCLIENT) $(LIBSIM) $(LIBWIRE) $(LIBCORE)
PROGRAM_LDLIBS := $(ROCKSDB_LIBS) $(UV_LIBS) $(WIRE_LIBS) $(CLI_LIBS) $(CONFUSE_LIBS) $(HTTP_LIBS) $(LUA_LIBS) $(TLS_LIBS)

# The starting file defines exactly the functions that the student must provide.
START_OBJ := $(call obj-of,$(wildcard $(COURSE_DIR)/start.c))

# These objects take the place of the student's object if the solution is in another language.
BRIDGE_SRC := $(COURSE_DIR)/bridge.c $(wildcard src/course/bridge/*.c) $(filter %/bridge.c,$(TESTBED_SRC))
BRIDGE_OBJ := $(if $(wildcard $(COURSE_DIR)/bridge.c),$(call obj-of,$(BRIDGE_SRC)))

STUDENT_CFLAGS := -std=gnu23 -O1 -g -fPIC -fno-omit-frame-pointer -Wall -Wextra -Werror=implicit-function-declaration \
    -Werror=return-type -fdiagnostics-color=never -D_GNU_SOURCE $(DEPS_CPPFLAGS)

$(SANITIZED_OBJ)/%.o: %.c Makefile scripts/lab/course.mk $(OUT)/compile.flags | $(GEN_HDR)
	@mkdir -p $(@D)
	$(call say,CC,$<)
	$(Q)$(CCACHE) $(CC) $(BASE_CFLAGS) -O1 $(COURSE_SANITIZE) $(WARNINGS) $(BASE_CPPFLAGS) $(CPPFLAGS) $(CFLAGS) $(DEPEND) -c -o $@ $<

$(LIBEXPLAIN): $(call obj-of,src/app/human.c $(call src-of,sim/explain)) $(OUT)/sources.list
	$(call say,AR,$@)
	$(Q)rm -f $@ && $(AR) qcsD $@ $(filter %.o,$^)

course-setting = @printf '%s\n' $(call quote,course $(1) $(2))
archive-group = -Wl,--start-group $(1) -Wl,--end-group

.PHONY: course-runner course-programs

# Without -no-pie, the AddressSanitizer of gcc 12 crashes at random on kernels with 32 bits of address randomisation.
course-runner: $(RUNNER_OBJ) $(RUNNER_LIBS) $(START_OBJ) $(BRIDGE_OBJ)
	$(call course-setting,compile,$(CC) $(STUDENT_CFLAGS) $(COURSE_SANITIZE))
	$(call course-setting,link,$(LINK) $(COURSE_SANITIZE) -no-pie)
	$(call course-setting,start,$(START_OBJ))
	$(call course-setting,bridge,$(BRIDGE_OBJ))
	$(call course-setting,objects,$(RUNNER_OBJ))
	$(call course-setting,libraries,$(call archive-group,$(RUNNER_LIBS)) $(WIRE_LIBS) -lm)

AS_NEEDED := -Wl,--as-needed
course-programs: $(OUT)/storage.flags $(OUT)/network.flags $(PROGRAM_OBJ) $(PROGRAM_LIBS) $(START_OBJ) $(BRIDGE_OBJ) $(PROGRAMS) $(OUT)/gureum
	$(call course-setting,compile,$(CC) $(STUDENT_CFLAGS))
	$(call course-setting,link,$(LINK) $(AS_NEEDED))
	$(call course-setting,start,$(START_OBJ))
	$(call course-setting,bridge,$(BRIDGE_OBJ))
	$(call course-setting,objects,$(PROGRAM_OBJ))
	$(call course-setting,libraries,$(call archive-group,$(PROGRAM_LIBS)) $(PROGRAM_LDLIBS) $(KVD_MALLOC) -lm)
	$(call course-setting,main-objects,$(call obj-of,$(MAIN_SRC)))
	$(call course-setting,programs,$(PROGRAMS) $(OUT)/gureum)
